import DatasetSources
import Foundation
import Images

/// The cells of a column, which can be reduced to a few categories. `ColumnNumbers` handles numbers and dates.
struct ColumnTexts {
  /// A distinct cell text, and the indices of the images that have it.
  struct Entry {
    let text: String

    /// The text without spaces around it; `nil` if it stands for a missing value.
    var content: String?

    /// The normalized text, which is equal for all spellings of a value, or `nil` if the value is missing.
    var spelling: String?

    let images: [Int]
  }

  /// The maximum number of categories. Further ones become `ColumnValues.other`.
  static let maxCategoryCount = 30

  /// A column with more distinct texts than this is assumed to contain identifiers or free text.
  private static let maxTextCount = 1_000

  /// Categories with fewer patients than this become `ColumnValues.other`.
  private static let minPatientCount = 3

  /// The entries, the most frequent one first.
  private var entries: [Entry]

  let classes: [Int]
  let patients: [Int]

  /// Creates a column from arrays that each have one element per image.
  init(_ texts: [String], classes: [Int], patients: [Int]) {
    entries = Dictionary(grouping: texts.indices) { texts[$0] }.map { text, images in
      let spelling = TextNormalization.normalizedValue(text)
      let content = spelling == nil ? nil : text.trimmingCharacters(in: .whitespaces)
      return Entry(text: text, content: content, spelling: spelling, images: images)
    }
    .sorted { (-$0.images.count, $0.images[0]) < (-$1.images.count, $1.images[0]) }
    self.classes = classes
    self.patients = patients
  }

  var known: [Entry] { entries.filter { $0.content != nil } }

  /// Whether the column has several values, all of which name a sex.
  var areSexes: Bool {
    let texts = Set(known.prefix(Self.maxCategoryCount).compactMap { $0.content?.lowercased() })
    return texts.count > 1 && texts.isSubset(of: ["m", "f", "w", "male", "female", "man", "woman", "o", "other"])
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
      texts.entries[index].spelling = String(format: "%.12g", number.value)
    }
    return texts
  }

  /// Returns the frequent categories, with different spellings merged and rare categories combined into
  /// `ColumnValues.other`. Returns `nil` if the column is constant, or if the frequent categories cover less than half
  /// of the images that have a value.
  func categories() -> ColumnValues? {
    let known = known
    guard Set(known.map(\.spelling)).count <= Self.maxTextCount else { return nil }
    let all = spellings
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

  /// A table that gives every text the name `ImageColumn.unknown`. Callers overwrite the texts that have a value.
  var unknownNames: [String: String] {
    Dictionary(uniqueKeysWithValues: entries.map { ($0.text, ImageColumn.unknown) })
  }
}

extension [ColumnTexts.Entry] {
  var imageCount: Int { reduce(0) { $0 + $1.images.count } }
}
