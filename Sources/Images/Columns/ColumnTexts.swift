import DatasetSources
import Documents
import Foundation
import Images

/// The cells of a column, which can be reduced to a few categories. `ColumnNumbers` handles numbers and dates.
struct ColumnTexts {
  /// A distinct cell text, and the indices of the images that have it.
  struct Entry {
    let text: String

    /// The text without spaces around it; `nil` if it stands for a missing value.
    var content: String?

    /// The text by which a number is compared, if its unit or notation may differ from those of others.
    var canonical: String?

    let images: [Int]

    /// The normalized text, which is equal for all spellings of a value, or `nil` if the value is missing.
    var spelling: String? { canonical ?? TextNormalization.normalizedValue(text) }
  }

  /// The maximum number of categories. Further ones become `ColumnValues.other`.
  static let maxCategoryCount = 30

  /// A column with more distinct texts than this is assumed to contain identifiers or free text.
  private static let maxTextCount = 1_000

  /// Categories with fewer patients than this become `ColumnValues.other`.
  private static let minPatientCount = 3

  /// The entries, the most frequent one first.
  private var entries: [Entry]

  /// The entries whose values are not missing.
  var known: [Entry] { entries.allSatisfy { $0.content != nil } ? entries : entries.filter { $0.content != nil } }

  let classes: [Int]
  let patients: [Int]

  /// Creates a column from arrays that each have one element per image.
  init(_ texts: [String], classes: [Int], patients: [Int]) {
    var imagesByFirst = [[Int]](repeating: [], count: texts.count)
    for (image, first) in texts.firstIndices.enumerated() { imagesByFirst[first].append(image) }
    let firsts = texts.indices.filter { !imagesByFirst[$0].isEmpty }
    entries = firsts.sorted { imagesByFirst[$0].count > imagesByFirst[$1].count }.map { first in
      Entry(text: texts[first], content: Self.content(of: texts[first]), images: imagesByFirst[first])
    }
    self.classes = classes
    self.patients = patients
  }

  private static func content(of text: String) -> String? {
    // Most cells of wide tables are numbers.
    if decimalNumber(text) != nil { return text }
    return TextNormalization.normalizedValue(text) == nil ? nil : text.trimmingCharacters(in: .whitespaces)
  }

  /// Whether the column has several values, all of which name a sex.
  var areSexes: Bool {
    let texts = known.prefix(Self.maxCategoryCount).lazy.compactMap { $0.content?.lowercased() }
    let sexes = ["m", "f", "w", "male", "female", "man", "woman", "o", "other"]
    return texts.allSatisfy(sexes.contains) && Set(texts).count > 1
  }

  /// The categories for a site or group column. Unlike in `categories()`, categories with few patients are not merged.
  var allCategories: ColumnValues {
    let all = spellings
    return values(of: all, keeping: Array(all.indices.prefix(ColumnCoding.maxGroupCount)))
  }

  /// Returns two categories split at the median for a column with many numbers or dates, and otherwise the column's
  /// categories. `values` is `nil` if the column is constant or contains identifiers or free text.
  func values(of meaning: ColumnMeaning) -> (kind: ImageColumn.Kind, values: ColumnValues?) {
    guard meaning != .code, let numbers = ColumnNumbers(self) else { return (.category, categories()) }
    return numbers.values(of: meaning)
  }

  /// Returns a copy in which texts that denote the same number count as one category, such as `5 mm` and `0.5 cm`, or
  /// different times on the same day.
  func respelled(as numberByText: [String: CellNumber]) -> ColumnTexts {
    var texts = self
    for (index, entry) in entries.enumerated() {
      guard let number = numberByText[entry.text] else { continue }
      texts.entries[index].content = number.text
      // The conversion of units may change the last digits.
      texts.entries[index].canonical = String(format: "%.12g", number.value)
    }
    return texts
  }

  /// Returns the frequent categories, with different spellings merged and rare categories combined into
  /// `ColumnValues.other`. Returns `nil` if the column is constant, or if the frequent categories cover less than half
  /// of the images that have a value.
  func categories() -> ColumnValues? {
    let known = known
    let all = spellings
    guard all.count <= Self.maxTextCount else { return nil }
    let frequent = all.indices.filter { index in
      Set(all[index].flatMap(\.images).map { patients[$0] }).count >= Self.minPatientCount
    }
    let kept = Array(frequent.prefix(Self.maxCategoryCount))
    guard !kept.isEmpty, 2 * kept.flatMap({ all[$0] }).imageCount >= known.imageCount else { return nil }
    let values = values(of: all, keeping: kept)
    return values.names.count > 1 ? values : nil
  }

  /// The entries grouped by category. Both the categories and the spellings within each are sorted by decreasing
  /// frequency.
  private var spellings: [[Entry]] {
    Dictionary(grouping: known, by: \.spelling).values
      .sorted { (-$0.imageCount, $0[0].images[0]) < (-$1.imageCount, $1[0].images[0]) }
  }

  /// Names each category after its first spelling.
  /// - Parameter kept: the indices of the categories that do not become `ColumnValues.other`.
  private func values(of categories: [[Entry]], keeping kept: [Int]) -> ColumnValues {
    let titles = categories.map { $0[0].content ?? "" }.distinctlyTruncated
    var names = table(of: ImageColumn.unknown)
    for (index, spellings) in categories.enumerated() {
      // A single rare category is not merged with anything.
      let keepsName = kept.contains(index) || categories.count == kept.count + 1
      for entry in spellings {
        names[entry.text] = keepsName ? titles[index] : ColumnValues.other
      }
    }
    return ColumnValues(names)
  }

  /// Returns a table that gives every text one value. Callers overwrite those that are known.
  func table<Value>(of unknown: Value) -> [String: Value] {
    Dictionary(uniqueKeysWithValues: entries.lazy.map { ($0.text, unknown) })
  }
}

extension [ColumnTexts.Entry] {
  var imageCount: Int { reduce(0) { $0 + $1.images.count } }
}
