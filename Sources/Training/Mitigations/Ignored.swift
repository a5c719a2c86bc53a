import Images

/// What a user has named as a shortcut: the field `ignore` of a mitigation.
package struct Ignored: Codable, Sendable, Equatable {
  package static let framingName = "framing"

  /// The share and the number of patients that must contradict the concepts, in each of two classes, for `isAdjusted`.
  /// With fewer, the adjustment leaves a model little to learn a class from, and does harm.
  private static let minContradictions = (fraction: 0.1, count: 5)

  /// The numbers of the concepts, in ascending order.
  package let numbers: [Int]

  package let hasFraming: Bool

  /// These concepts; `nil` until they are found.
  package private(set) var concepts: Concepts?

  /// Whether the logits are adjusted for the presence of the concepts.
  private(set) var isAdjusted = false

  /// Returns `nil` unless there are names, and each is `framing` or the number of a concept.
  package init?(_ names: [String]) {
    let others = Set(names).subtracting([Self.framingName])
    numbers = Concept.numbers.filter { others.contains("\($0)") }
    hasFraming = names.contains(Self.framingName)
    guard !names.isEmpty, numbers.count == others.count else { return nil }
  }

  package var names: [String] { numbers.map { "\($0)" } + (hasFraming ? [Self.framingName] : []) }

  /// Takes the named ones of a dataset's concepts.
  /// - Parameter learned: the images that models may learn from.
  package mutating func resolve(among all: Concepts, learned: ImageDataset) {
    guard !numbers.isEmpty else { return }
    let selected = all.selecting(numbers)
    let agreement = selected.agreement(at: learned.positions, with: learned.classIndices)
    let patients = learned.patients
    let classes = Dictionary(grouping: agreement.indices.filter { agreement[$0] != nil }) { learned.classIndices[$0] }
    let contradictedCount = classes.values.count { images in
      let count = Set(images.filter { agreement[$0] == false }.map { patients[$0] }).count
      let total = Set(images.map { patients[$0] }).count
      return count >= Self.minContradictions.count && Double(count) >= Self.minContradictions.fraction * Double(total)
    }
    concepts = selected
    isAdjusted = contradictedCount > 1
  }
}
