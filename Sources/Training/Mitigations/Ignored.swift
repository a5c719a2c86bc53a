import Files
import Foundation
import Images

/// What a user has named as a shortcut: the field `ignore` of a mitigation.
///
/// An arm carries what it needs of its cues, such as the regions of concepts, which mitigations take as masks.
package struct Ignored: Codable, Sendable, Equatable {
  package static let framingName = "framing"

  /// The share and the number of patients that must contradict a concept or a property, in each of two classes, for an
  /// adjustment. With fewer, it leaves a model little to learn a class from, and does harm.
  private static let minContradictions = (fraction: 0.1, count: 5)

  /// The group of each image of a dataset.
  private struct Groups: Codable, Equatable {
    let count: Int

    /// A number from 1 for each position, or 0 if the group is unknown.
    let numbers: CompressedBytes
  }

  /// The numbers of the concepts, in ascending order.
  package let numbers: [Int]

  let hasFraming: Bool

  /// The sorted names of the properties and columns; `nil` if there are none.
  private let others: [String]?

  /// These concepts; `nil` until they are found.
  package private(set) var concepts: Concepts?

  /// Whether the logits are adjusted for the presence of the concepts.
  private(set) var isAdjusted = false

  /// The edits of the properties; `nil` if there are none, and until they are measured.
  package var edits: [PropertyEdit]?

  /// The combinations of properties and columns that the logits are adjusted for; `nil` for none.
  private var groups: Groups?

  /// Returns `nil` unless there are names, none is empty, and all numbers are those of concepts.
  package init?(_ names: [String]) {
    let plain = Set(names.map { $0.wholeMatch(of: /concept_(\d+)/).map { "\($0.1)" } ?? $0 })
    let numerals = plain.filter { $0.isEmpty || Double($0)?.isFinite == true }
    numbers = Concept.numbers.filter { numerals.contains("\($0)") }
    hasFraming = plain.contains(Self.framingName)
    let rest = plain.subtracting(numerals).subtracting([Self.framingName]).sorted()
    others = rest.isEmpty ? nil : rest
    guard !names.isEmpty, numbers.count == numerals.count else { return nil }
  }

  package var names: [String] { numbers.map { "\($0)" } + (hasFraming ? [Self.framingName] : []) + (others ?? []) }

  package var properties: [EditableProperty] { (others ?? []).compactMap(EditableProperty.init(rawValue:)) }
  package var columns: [String] { (others ?? []).filter { EditableProperty(rawValue: $0) == nil } }

  /// Returns whether a cue is among these, by its name in tables.
  package func contains(_ name: String) -> Bool { Ignored([name]).map { names.contains($0.names[0]) } == true }

  /// The SHA-256 of the edits and the groups; `nil` without properties and columns.
  package var digestOfOthers: String? {
    others.map { _ in sha256([[UInt8]((try? JSONEncoder.stable.encode(edits)) ?? Data()), groupBytes ?? []]) }
  }

  package func isValid(classCount: Int) -> Bool {
    concepts?.isValid != false && (edits ?? []).allSatisfy { $0.isValid(classCount: classCount) }
      && (groups == nil || groupBytes != nil)
  }

  private var groupBytes: [UInt8]? {
    groups.flatMap { (0...1 << 26).contains($0.count) ? $0.numbers.bytes(count: $0.count) : nil }
  }

  /// Takes the named ones of a dataset's concepts.
  /// - Parameter learned: the images that models may learn from.
  package mutating func resolve(among all: Concepts, learned: ImageDataset) {
    guard !numbers.isEmpty else { return }
    let selected = all.selecting(numbers)
    concepts = selected
    isAdjusted = Self.isContradicted(selected.agreement(at: learned.positions, with: learned.classIndices), in: learned)
  }

  /// Returns whether enough patients contradict a cue for an adjustment.
  /// - Parameter agreement: whether it agrees with the class of each image; `nil` if that is unknown.
  package static func isContradicted(_ agreement: [Bool?], in learned: ImageDataset) -> Bool {
    let patients = learned.patients
    let classes = Dictionary(grouping: agreement.indices.filter { agreement[$0] != nil }) { learned.classIndices[$0] }
    return classes.values.count { images in
      let count = Set(images.filter { agreement[$0] == false }.map { patients[$0] }).count
      let total = Set(images.map { patients[$0] }).count
      return count >= minContradictions.count && Double(count) >= minContradictions.fraction * Double(total)
    } > 1
  }

  /// Adjusts for one more property or column.
  /// - Parameter values: its value at each position of the dataset, from 0; `nil` if it is unknown.
  /// - Throws: `HeatsweepError` if there are too many combinations.
  package mutating func adjust(for values: [Int?]) throws {
    var known: [[Int]: Int] = [:]
    let numbers = zip(groupBytes ?? values.map { _ in 1 }, values).map { group, value -> Int in
      guard group > 0, let value else { return 0 }
      let number = known[[Int(group), value]] ?? known.count + 1
      known[[Int(group), value]] = number
      return number
    }
    guard known.count <= UInt8.max else {
      throw HeatsweepError("ignore: \(names.joined(separator: ", ")) have over 255 combinations; name fewer columns")
    }
    groups = Groups(count: numbers.count, numbers: CompressedBytes(numbers.map(UInt8.init)))
  }

  /// Returns the group of the images at some positions; `nil` if the logits are not adjusted.
  func groups(at positions: [Int]) -> [Int?]? {
    let ofConcepts = isAdjusted ? concepts?.groups(at: positions) : nil
    guard let bytes = groupBytes else { return ofConcepts }
    return zip(positions, ofConcepts ?? positions.map { _ in 0 }).map { position, group in
      position < bytes.count && bytes[position] > 0 ? group.map { 256 * $0 + Int(bytes[position]) } : nil
    }
  }
}
