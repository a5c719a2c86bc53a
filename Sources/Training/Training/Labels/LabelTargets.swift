import Autodiff
import Kernels
import Mitigations
import Networks
import Randomness
import Studies

/// What a shared network learns from its training images: the known class of each label, and the masks of the labels.
struct LabelTargets {
  struct Label {
    /// The index among the label's own training images of each joined one; `nil` where the label is missing.
    let indices: [Int?]
    let classes: [Int]
    let positiveClass: Int

    /// `nil` if the classes have equal weights.
    let classWeights: [Double]?

    /// Empty if the label has too few masks.
    let mitigations: [AppliedMitigation]
  }

  let labels: [Label]

  init(_ shared: SharedLabels) {
    labels = shared.all.map { label in
      let settings = label.trial.settings
      let images = label.images.training
      var indices = [Int?](repeating: nil, count: shared.images.training.count)
      for (index, row) in label.rows[.training, default: []].enumerated() { indices[row] = index }
      let weights = settings.classWeights.values(classIndices: images.classIndices, classCount: 2)
      return Label(
        indices: indices, classes: images.classIndices, positiveClass: images.format.positiveClass,
        classWeights: settings.classWeights == .equal ? nil : weights,
        mitigations: settings.mitigations.map {
          AppliedMitigation($0, to: label.images, label.preparation.network, seed: label.trial.imageSeed)
        })
    }
  }

  /// The mitigations of the arm, whose loss terms are the same for all labels.
  var mitigations: [AppliedMitigation] { labels.map(\.mitigations).first { !$0.isEmpty } ?? [] }

  /// Returns a random one of the labels that an image shows and has a mask for, after Rao et al. (2023), with the
  /// masks of each mitigation; `nil` if there is none.
  /// - Parameter masks: returns a mitigation's masks for one of a label's own training images.
  func guidedLabel(of image: Int, seed: UInt64, masks: (AppliedMitigation, Int) -> BatchMasks)
    -> (label: Int, masks: [BatchMasks?])?
  {
    var random = RandomGenerator(seed: RandomGenerator.derive(seed, "label"))
    for number in random.permutation(of: labels.count) {
      let label = labels[number]
      guard let index = label.indices[image], label.classes[index] == label.positiveClass else { continue }
      let all = label.mitigations.map { masks($0, index) }.map { $0.hasMask == [false] ? nil : $0 }
      if all.contains(where: { $0 != nil }) { return (number, all) }
    }
    return nil
  }
}

/// The labels of the images of a batch. As a loss, it is the mean over all labels that are not missing.
struct LabelBatch: ClassificationLoss {
  private struct Entry {
    let image: Int
    let label: Int
    let trueClass: Int
  }

  private let entries: [Entry]
  private let classWeights: [[Double]?]
  private let settings: TrainingSettings

  /// For each image, the label whose map is guided, and its positive class. Images without a mask have any label.
  private let guided: [Entry]

  init(_ batch: [Int], of targets: LabelTargets, guided: [Int?], settings: TrainingSettings) {
    entries = targets.labels.enumerated().flatMap { number, label in
      batch.enumerated().compactMap { image, row in
        label.indices[row].map { Entry(image: image, label: number, trueClass: label.classes[$0]) }
      }
    }
    classWeights = targets.labels.map(\.classWeights)
    self.settings = settings
    self.guided = guided.enumerated().map {
      Entry(image: $0, label: $1 ?? 0, trueClass: targets.labels[$1 ?? 0].positiveClass)
    }
  }

  func callAsFunction(logits: Tensor, classes _: [Int]) -> Tensor {
    // Labels without class weights need only one set of operators.
    let parts = Dictionary(grouping: entries) { classWeights[$0.label] == nil ? -1 : $0.label }
    return parts.sorted { $0.key < $1.key }.map { _, part in
      let loss = settings.classificationLoss.loss(
        classWeights: classWeights[part[0].label], labelSmoothing: settings.labelSmoothing)
      return loss(logits: pairs(of: part, in: logits), classes: part.map(\.trueClass))
        * (Float(part.count) / Float(entries.count))
    }.total
  }

  /// Returns the outputs of a binary network for the guided label of each image, and the class to explain.
  func guided(_ outputs: Network.Outputs) -> (outputs: Network.Outputs, classes: [Int]) {
    var binary = outputs
    binary.logits = pairs(of: guided, in: outputs.logits)
    return (binary, guided.map(\.trueClass))
  }

  /// Adds the losses and the correct predictions of each label to earlier ones. Waits for the device.
  func add(_ logits: Tensor, to earlier: [LabelSums]?) -> [LabelSums] {
    let values = logits.array
    let loss = settings.classificationLoss.loss(labelSmoothing: settings.labelSmoothing)
    var sums = earlier ?? classWeights.map { _ in LabelSums() }
    onCPU {
      for (label, part) in Dictionary(grouping: entries, by: \.label) {
        let own = pairs(of: part, in: Tensor(logits.shape, values))
        let classes = part.map(\.trueClass)
        sums[label].loss += Double(loss(logits: own, classes: classes).scalar) * Double(part.count)
        sums[label].correctCount += zip(own.indicesOfRowMaxima.values, classes).count { $0 % 2 == $1 }
      }
    }
    return sums
  }

  private func pairs(of entries: [Entry], in logits: Tensor) -> Tensor {
    let indices = entries.map { $0.image * logits.shape[1] + 2 * $0.label }.flatMap { [$0, $0 + 1] }
    return logits.gathered(at: ElementIndices(indices, for: logits.buffer), shape: [entries.count, 2])
  }
}

/// The sums of one label over the steps of an epoch.
struct LabelSums: Codable, Sendable, Equatable {
  var loss = 0.0
  var correctCount = 0
}

extension [LabelSums] {
  /// Returns whether the sums, which may come from a file, can be continued by a trial.
  func areSums(ofLabelsIn trial: Trial) -> Bool {
    count == trial.settings.sharedLabels?.count && allSatisfy { (0...1 << 40).contains($0.correctCount) }
  }
}
