import Documents

/// The weights of the classes in the training loss, a weighted mean over each batch. Only their ratios matter.
package enum ClassWeights: Codable, Sendable, Equatable {
  /// The same weight for all classes: `none` in study files.
  case equal

  /// Weights that are inversely proportional to the sizes of the classes. With n images in k classes, a class of m
  /// images has the weight n / (k m).
  case balanced

  /// An explicit weight for each class, in the order of the classes.
  case values([Double])

  package static let allowedRange = 1e-6...1e6

  /// Returns the loss weight of each class, indexed by class. `classIndices` has the class of each training image.
  package func values(classIndices: [Int], classCount: Int) -> [Double] {
    switch self {
    case .equal: return Array(repeating: 1, count: classCount)
    case .values(let weights): return weights
    case .balanced:
      let counts = Dictionary(grouping: classIndices, by: \.self).mapValues(\.count)
      // The weight of a class without training images is never used.
      return (0..<classCount).map { Double(classIndices.count) / Double(classCount * counts[$0, default: 1]) }
    }
  }

  /// The weights as they are written in a study file: `["none"]`, `["balanced"]`, or one number per class.
  var fieldValues: [String] {
    switch self {
    case .equal: ["none"]
    case .balanced: ["balanced"]
    case .values(let weights): weights.map { "\($0)" }
    }
  }

  /// Reads the field `class_weights` of a study file. Classes that a mapping omits get the weight 1.
  /// - Parameters:
  ///   - classes: the names of the dataset's classes; empty to check only the syntax.
  ///   - others: in a multi-label dataset, the class names of the other labels. A mapping may contain these names, but
  ///     their weights are used only by the experiments of those labels.
  init(_ field: DocumentField, classes: [String] = [], ofOtherLabels others: [String] = []) throws {
    switch field.node.text {
    case "none": self = .equal
    case "balanced": self = .balanced
    case _ where field.node.fields != nil:
      let names = classes.isEmpty ? try field.entries(expected: "classes").compactMap(\.name.node.text) : classes
      let fields = try field.fields(known: (names + others).uniqued())
      self = .values(try names.map { try fields[$0]?.number(in: Self.allowedRange) ?? 1 })
    default:
      guard field.node.list != nil else {
        throw field.error(
          expected: "`balanced`, `none` or a number per class, such as `{abnormal: 3}` or `[3, 1]`",
          suggestion: SpellingSuggestion.text(for: field.node.text ?? "", among: ["balanced", "none"]))
      }
      self = .values(try field.items(expected: "numbers").map { try $0.number(in: Self.allowedRange) })
    }
  }

  /// Throws if the number of weights differs from the number of classes, or if the weights would have no effect.
  /// - Parameter batchSize: the arm's batch size; `nil` if the loss is computed over all images at once.
  func check(_ field: DocumentField, classCount: Int, batchSize: Int?) throws {
    if case .values(let weights) = self, weights.count != classCount {
      throw field.error(expected: "one number for each of the \(classCount) classes", found: "\(weights.count)")
    }
    if self != .equal, batchSize == 1 {
      throw field.error(
        """
        class weights have no effect with `batch_size: 1`, since they weight the images of a batch; set a larger \
        `batch_size`, or `class_weights: none`
        """)
    }
  }
}
