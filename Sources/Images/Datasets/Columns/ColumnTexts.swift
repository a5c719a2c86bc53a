import DatasetSources
import Documents
import Foundation
import Images

/// The cell values of a column, and the ways to reduce them to a few values.
struct ColumnTexts {
  /// A text, and the images that have it.
  private struct Entry {
    let text: String

    /// The text without spaces around it; `nil` if it stands for a missing value.
    var content: String?

    /// The normalized value, which is the same for all its spellings; `nil` like `content`.
    var spelling: String?

    let images: [Int]
  }

  /// The maximum number of categories. Further ones become `ColumnValues.other`.
  private static let maxCategoryCount = 30

  /// A column with more texts has identifiers or free text.
  private static let maxTextCount = 1_000

  /// At most this many different numbers are categories, such as the codes of scanners. With more, a counter is taken
  /// for an index of the files.
  private static let maxCodeCount = 12

  /// Categories with fewer patients than this become `ColumnValues.other`.
  private static let minPatientCount = 3

  /// The entries, the most frequent one first.
  private var entries: [Entry]

  private let classes: [Int]
  private let patients: [Int]

  /// All arguments have an element per image.
  init(_ texts: [String], classes: [Int], patients: [Int]) {
    entries = Dictionary(grouping: texts.indices) { texts[$0] }.map { text, images in
      let spelling = Spelling.ofValue(text)
      let content = spelling == nil ? nil : text.trimmingCharacters(in: .whitespaces)
      return Entry(text: text, content: content, spelling: spelling, images: images)
    }
    .sorted { (-$0.images.count, $0.images[0]) < (-$1.images.count, $1.images[0]) }
    self.classes = classes
    self.patients = patients
  }

  private var known: [Entry] { entries.filter { $0.content != nil } }

  /// Whether the column has several values, all of which name a sex.
  var areSexes: Bool {
    let texts = Set(known.prefix(Self.maxCategoryCount).compactMap { $0.content?.lowercased() })
    return texts.count > 1 && texts.isSubset(of: ["m", "f", "w", "male", "female", "man", "woman", "o", "other"])
  }

  /// The categories of a site or a group, in which rare ones keep their names.
  var allCategories: ColumnValues {
    let all = spellings
    return values(of: all, keeping: Array(all.indices.prefix(ColumnCoding.maxGroupCount)))
  }

  /// Returns halves for many numbers or dates, and otherwise categories. The values are `nil` if the column has only
  /// one, or has identifiers or free text.
  func values(of meaning: ColumnMeaning) -> (kind: ImageColumn.Kind, values: ColumnValues?) {
    let known = known
    let numbers = zip(known, CellNumber.all(in: known.compactMap(\.content))).compactMap { entry, number in
      number.map { (entry: entry, number: $0) }
    }
    let distinct = Set(numbers.map(\.number.value))
    // A few cells such as `>90` do not turn numbers into categories.
    let areNumbers = 10 * Self.imageCount(numbers.map(\.entry)) >= 9 * Self.imageCount(known)
    guard areNumbers, !numbers.isEmpty, meaning != .code else { return (.category, categories()) }
    let arePlain = numbers.allSatisfy { decimalNumber($0.number.text) != nil }
    // Numbers that each belong to one class are codes of diagnoses.
    let areDiagnoses =
      known.count <= Self.maxCategoryCount
      && known.allSatisfy { entry in Set(entry.images.map { classes[$0] }).count == 1 }
    if distinct.count <= Self.maxCodeCount || areDiagnoses {
      let categories = (arePlain ? self : respelled(as: numbers)).categories()
      guard distinct.count > 2 else { return (.category, categories) }
      // Fractions and units show a measurement, however few its values are.
      let areCodes = arePlain ? distinct.allSatisfy { $0 == $0.rounded() } : numbers[0].number.isTime
      if let categories { return (areCodes && meaning != .counter ? .category : .number, categories) }
    }
    let countsRows = meaning == .counter || (meaning != .demographic && arePlain && areSerialNumbers(distinct))
    return (.number, countsRows ? nil : halves(numbers))
  }

  /// Returns the texts with one spelling per number, as for `5 mm` and `0.5 cm`, or for all times of one day.
  private func respelled(as numbers: [(entry: Entry, number: CellNumber)]) -> ColumnTexts {
    let numberByText = Dictionary(uniqueKeysWithValues: numbers.map { ($0.entry.text, $0.number) })
    var texts = self
    for (index, entry) in entries.enumerated() {
      guard let number = numberByText[entry.text] else { continue }
      texts.entries[index].content = number.text
      // The conversion of units may change the last digits.
      texts.entries[index].spelling = String(format: "%.12g", number.value)
    }
    return texts
  }

  /// Returns the frequent texts, however they are spelled; `nil` unless most images that have a text have one of these.
  func categories() -> ColumnValues? {
    let known = known
    guard Set(known.map(\.spelling)).count <= Self.maxTextCount else { return nil }
    let all = spellings
    let frequent = all.indices.filter { index in
      Set(all[index].flatMap(\.images).map { patients[$0] }).count >= Self.minPatientCount
    }
    let kept = Array(frequent.prefix(Self.maxCategoryCount))
    guard !kept.isEmpty, 2 * Self.imageCount(kept.flatMap { all[$0] }) >= Self.imageCount(known) else { return nil }
    let values = values(of: all, keeping: kept)
    return values.names.count > 1 ? values : nil
  }

  /// The spellings of each category. The most frequent category comes first, and so does its most frequent spelling.
  private var spellings: [[Entry]] {
    Dictionary(grouping: known, by: \.spelling).values
      .sorted { (-Self.imageCount($0), $0[0].images[0]) < (-Self.imageCount($1), $1[0].images[0]) }
  }

  /// Names each category after its first spelling.
  /// - Parameter kept: the indices of the categories that do not become `ColumnValues.other`.
  private func values(of categories: [[Entry]], keeping kept: [Int]) -> ColumnValues {
    let titles = categories.map { $0[0].content ?? "" }.distinctlyTruncated
    var names = unknownNames
    for (index, spellings) in categories.enumerated() {
      // A single rare category is not merged with anything.
      let keepsName = kept.contains(index) || categories.count == kept.count + 1
      for entry in spellings {
        names[entry.text] = keepsName ? titles[index] : ColumnValues.other
      }
    }
    return ColumnValues(names)
  }

  /// Divides at least two different numbers at the median of the images.
  private func halves(_ numbers: [(entry: Entry, number: CellNumber)]) -> ColumnValues {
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
}
