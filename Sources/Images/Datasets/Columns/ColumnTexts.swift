import DatasetSources
import Documents
import Foundation
import Images

/// The texts that a column has in a dataset, and the ways to reduce them to a few values.
struct ColumnTexts {
  /// A text, and the images that have it.
  private struct Entry {
    let text: String

    /// The text without spaces around it; `nil` if it stands for a missing value.
    let content: String?

    let images: [Int]
  }

  private static let missingValues = DatasetSettings.missingValues.union([ColumnValues.unknown, "?"])

  /// The maximum number of categories. Further ones become `ColumnValues.other`.
  private static let maxCategoryCount = 30

  /// A column with more texts has identifiers or free text.
  private static let maxTextCount = 1_000

  /// A counter with more values numbers the files.
  private static let maxCounterCount = 10

  /// The categories of fewer patients become `ColumnValues.other`.
  private static let minPatientCount = 3

  /// The entries, the most frequent one first.
  private let entries: [Entry]

  private let classes: [Int]
  private let patients: [Int]

  /// All arguments have an element per image.
  init(_ texts: [String], classes: [Int], patients: [Int]) {
    entries = Dictionary(grouping: texts.indices) { texts[$0] }.map { text, images in
      let content = text.trimmingCharacters(in: .whitespaces)
      return Entry(
        text: text, content: Self.missingValues.contains(content.lowercased()) ? nil : content, images: images)
    }
    .sorted { (-$0.images.count, $0.images[0]) < (-$1.images.count, $1.images[0]) }
    self.classes = classes
    self.patients = patients
  }

  private var known: [Entry] { entries.filter { $0.content != nil } }

  /// Whether the texts name both sexes, and nothing else.
  var areSexes: Bool {
    let texts = Set(known.prefix(Self.maxCategoryCount).compactMap { $0.content?.lowercased() })
    return texts.count > 1 && texts.isSubset(of: ["m", "f", "w", "male", "female", "man", "woman", "o", "other"])
  }

  /// Returns the texts as they are, for a field with a meaning.
  func verbatim(maxCount: Int) -> ColumnValues {
    let names = entries.enumerated().map { rank, entry in
      (entry.text, entry.text.isEmpty ? ColumnValues.unknown : rank < maxCount ? entry.text : ColumnValues.other)
    }
    return ColumnValues(Dictionary(uniqueKeysWithValues: names))
  }

  /// Returns halves for numbers and dates, and otherwise categories. The values are `nil` if the column has only one,
  /// or has identifiers or free text.
  func values(of meaning: ColumnMeaning) -> (kind: ImageColumn.Kind, values: ColumnValues?) {
    let known = known
    let numbers = known.compactMap { entry in entry.content.flatMap(Self.number).map { (entry: entry, number: $0) } }
    let distinct = Set(numbers.map(\.number.value))
    // A few cells such as `>90` do not turn numbers into categories.
    let areNumbers = 10 * Self.imageCount(numbers.map(\.entry)) >= 9 * Self.imageCount(known)
    // Two numbers are flags, and a few that each belong to one class are codes of diagnoses.
    let areDiagnoses =
      known.count <= Self.maxCategoryCount
      && known.allSatisfy { entry in Set(entry.images.map { classes[$0] }).count == 1 }
    guard areNumbers, distinct.count > 2, meaning != .code else { return (.category, categories()) }
    if areDiagnoses, let categories = categories() { return (.category, categories) }
    if meaning == .counter { return (.number, distinct.count > Self.maxCounterCount ? nil : halves(numbers)) }
    return (.number, meaning != .demographic && areSerialNumbers(distinct) ? nil : halves(numbers))
  }

  /// Returns the frequent texts, whatever their case; `nil` unless most images that have a text have one of these.
  func categories() -> ColumnValues? {
    let known = known
    guard known.count <= Self.maxTextCount else { return nil }
    // Each category has the name of its most frequent spelling, which comes first.
    let all = Dictionary(grouping: known) { Self.spelling(of: $0.content ?? "") }.values
      .sorted { (-Self.imageCount($0), $0[0].images[0]) < (-Self.imageCount($1), $1[0].images[0]) }
    let frequent = all.indices.filter { index in
      Set(all[index].flatMap(\.images).map { patients[$0] }).count >= Self.minPatientCount
    }
    let kept = frequent.prefix(Self.maxCategoryCount)
    guard !kept.isEmpty, 2 * Self.imageCount(kept.flatMap { all[$0] }) >= Self.imageCount(known) else { return nil }
    let titles = all.map { $0[0].content ?? "" }.distinctlyTruncated
    var names = unknownNames
    for (index, spellings) in all.enumerated() {
      // A single rare category is not merged with anything.
      let keepsName = kept.contains(index) || all.count == kept.count + 1
      for entry in spellings {
        names[entry.text] = keepsName ? titles[index] : ColumnValues.other
      }
    }
    let values = ColumnValues(names)
    return values.names.count > 1 ? values : nil
  }

  /// Divides at least two different numbers at the median of the images.
  private func halves(_ numbers: [(entry: Entry, number: Number)]) -> ColumnValues {
    let sorted = numbers.sorted { $0.number.value < $1.number.value }
    let total = Self.imageCount(numbers.map(\.entry))
    var median = sorted[0].number
    var count = 0
    // The upper half must not be empty, even if most images have the largest number.
    for (entry, number) in sorted where 2 * count < total && number.value < sorted[sorted.count - 1].number.value {
      median = number
      count += entry.images.count
    }
    let order = ["up to", "above"].map { "\($0) \(DocumentField.truncated(median.text))" }
    var names = unknownNames
    for (entry, number) in sorted {
      names[entry.text] = order[number.value <= median.value ? 0 : 1]
    }
    return ColumnValues(names, order: order)
  }

  /// The name `ColumnValues.unknown` for each text, which those of known values replace.
  private var unknownNames: [String: String] {
    Dictionary(uniqueKeysWithValues: entries.map { ($0.text, ColumnValues.unknown) })
  }

  /// Whether the numbers count the rows or the patients. Tables are often sorted by class.
  private func areSerialNumbers(_ numbers: Set<Double>) -> Bool {
    guard let minimum = numbers.min(), let maximum = numbers.max() else { return false }
    return numbers.count >= Set(patients).count && maximum - minimum < 1.5 * Double(numbers.count)
      && numbers.allSatisfy { $0 == $0.rounded() }
  }

  private static func imageCount(_ entries: [Entry]) -> Int {
    entries.reduce(0) { $0 + $1.images.count }
  }

  /// Returns a text that is equal for the spellings of one value, such as `Yes`, `yes` and `Y`, or `1` and `1.0`.
  private static func spelling(of content: String) -> String {
    let text = content.lowercased()
    return ["y": "yes", "n": "no"][text] ?? (text.hasSuffix(".0") ? String(text.dropLast(2)) : text)
  }

  /// A number by which a text is ordered, and the text that names it.
  private typealias Number = (value: Double, text: String)

  /// Reads a number, an age of DICOM such as `045Y`, or a date.
  private static func number(_ content: String) -> Number? {
    guard content.first?.isLetter == false else { return nil }
    if let value = decimalNumber(content.hasSuffix("Y") ? String(content.dropLast()) : content), value.isFinite {
      return (value, content)
    }
    let date = String(content.prefix { $0 != " " && $0 != "T" })
    let parts = date.split { "-/.".contains($0) }
    let numbers = parts.compactMap { UInt($0) }.map { Double($0) }
    guard parts.count == 3, numbers.count == 3, parts[1].count <= 2 else { return nil }
    if parts[0].count == 4, parts[2].count <= 2 { return (10_000 * numbers[0] + 100 * numbers[1] + numbers[2], date) }
    // Day and month can be in either order before the year.
    return parts[0].count <= 2 && parts[2].count == 4 ? (10_000 * numbers[2], String(parts[2])) : nil
  }
}
