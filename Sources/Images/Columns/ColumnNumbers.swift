import DatasetSources
import Documents
import Images

/// A column of numbers or dates, which can be reduced to categories or split at the median.
struct ColumnNumbers {
  /// A column is numeric if at least this percentage of its non-missing cells are numbers. This allows for a few cells
  /// such as `>90`.
  private static let minNumberPercentage = 90

  /// If a column has at most this many distinct numbers, each number is a category, as for scanner codes.
  private static let maxCodeCount = 12

  /// Whole numbers count as serial numbers only if they have few gaps: `maximum - minimum < maxSerialSpread *
  /// distinctCount`.
  private static let maxSerialSpread = 1.5

  private let texts: ColumnTexts
  private let cells: [(entry: ColumnTexts.Entry, number: CellNumber)]
  private let distinct: Set<Double>

  /// Returns `nil` if too few cells are numbers.
  init?(_ texts: ColumnTexts) {
    let known = texts.known
    self.texts = texts
    cells = zip(known, CellNumber.all(in: known.compactMap(\.content))).compactMap { entry, number in
      number.map { (entry: entry, number: $0) }
    }
    distinct = Set(cells.map(\.number.value))
    guard !cells.isEmpty, 100 * imageCount >= Self.minNumberPercentage * known.imageCount else { return nil }
  }

  /// Returns one category per number if there are few distinct numbers, and otherwise two categories split at the
  /// median. `values` is `nil` if the column forms no useful groups, as with serial numbers.
  func values(of meaning: ColumnMeaning) -> (kind: ImageColumn.Kind, values: ColumnValues?) {
    if distinct.count <= Self.maxCodeCount || areDiagnoses {
      let categories = categories()
      guard distinct.count > 2 else { return (.category, categories) }
      if let categories { return (areCodes && meaning != .counter ? .category : .number, categories) }
    }
    let countsRows = meaning == .counter || (meaning != .demographic && areSerialNumbers)
    return (.number, countsRows ? nil : halves())
  }

  private var imageCount: Int { cells.reduce(0) { $0 + $1.entry.images.count } }
  private var areWhole: Bool { distinct.allSatisfy { $0 == $0.rounded() } }

  /// Whether the cells are bare numbers, without units, dates or times.
  private var arePlain: Bool { cells.allSatisfy { decimalNumber($0.number.text) != nil } }

  /// Whether the numbers may be codes for categories rather than measurements. Decimals and units indicate a
  /// measurement, even if there are few distinct values.
  private var areCodes: Bool { arePlain ? areWhole : cells[0].number.isTime }

  /// Whether each number occurs in only one class, as codes of diagnoses do.
  private var areDiagnoses: Bool {
    texts.known.count <= ColumnTexts.maxCategoryCount
      && texts.known.allSatisfy { entry in Set(entry.images.map { texts.classes[$0] }).count == 1 }
  }

  /// Whether the numbers are serial numbers of rows or patients. In a table that is sorted by class, they would
  /// spuriously predict the class.
  private var areSerialNumbers: Bool {
    guard areWhole, let minimum = distinct.min(), let maximum = distinct.max() else { return false }
    return maximum - minimum < Self.maxSerialSpread * Double(distinct.count)
      && distinct.count >= Set(texts.patients).count && arePlain
  }

  private func categories() -> ColumnValues? {
    guard !arePlain else { return texts.categories() }
    return texts.respelled(as: Dictionary(uniqueKeysWithValues: cells.map { ($0.entry.text, $0.number) })).categories()
  }

  /// Splits the values into two categories at the median over the images. Requires at least two distinct numbers.
  private func halves() -> ColumnValues {
    let values = cells.map(\.number.value)
    let sorted = values.indices.sorted { values[$0] < values[$1] }
    let total = imageCount
    var middle = sorted[0]
    var count = 0
    // The upper half must not be empty, even if most images have the largest number.
    for index in sorted where 2 * count < total && values[index] < values[sorted[sorted.count - 1]] {
      middle = index
      count += cells[index].entry.images.count
    }
    let median = cells[middle].number
    let lower = "up to \(DocumentField.truncated(median.text))"
    let upper = "above \(DocumentField.truncated(median.text))"
    var indices = texts.table(of: 2)
    for cell in cells {
      indices[cell.entry.text] = cell.number.value <= median.value ? 0 : 1
    }
    let unknown = indices.count > cells.count ? [ImageColumn.unknown] : []
    return ColumnValues(names: [lower, upper] + unknown, indexByText: indices)
  }
}
