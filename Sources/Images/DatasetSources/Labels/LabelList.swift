import Documents
import Foundation

/// The way in which the cells of a column list labels: `Edema|Mass`, `['Edema', 'Mass']`, or `clear road water`.
struct LabelList {
  private var separators = MultiLabel.separators

  /// The spelling that is used for labels that differ only in case, by their lowercase form.
  private var spellings: [String: String] = [:]

  /// Sentences about what has been guessed.
  private(set) var notes: [ManifestNote] = []

  /// Creates the syntax of `single_label`, in which each of the usual separators counts.
  init() {}

  /// Takes the first separator that any cell has, so that the others may occur in names.
  init(cells: Set<String>) {
    separators = Array(separators.filter { separator in cells.contains { $0.contains(separator) } }.prefix(1))
    if separators.isEmpty, Self.areTags(cells) {
      separators = [" "]
      notes.append("Each word in the column of the labels is taken for a label.")
    }
    // Single letters may be the very thing that is recognized.
    let names = Set(cells.flatMap(labels)).filter { $0.count > 1 }.sorted()
    for (key, variants) in Dictionary(grouping: names, by: { $0.lowercased() }).sorted(by: { $0.key < $1.key })
    where variants.count > 1 {
      spellings[key] = variants[0]
      notes.append("\(variants.map(quoted).list("and")) are taken for one label.")
    }
  }

  func labels(in cell: String) -> [String] {
    let names = Self.items(ofPythonList: cell) ?? cell.split(whereSeparator: separators.contains).map(trimmed)
    return spellings.isEmpty ? names : names.map { spellings[$0.lowercased()] ?? $0 }
  }

  /// Returns the items of a list as Python or JSON writes it; `nil` for other cells.
  static func items(ofPythonList cell: String) -> [String]? {
    guard cell.hasPrefix("["), cell.hasSuffix("]") else { return nil }
    return cell.matches(of: /'([^']*)'|"([^"]*)"|([^\s,\[\]][^,\[\]]*)/).map { trimmed($0.1 ?? $0.2 ?? $0.3 ?? "") }
  }

  /// Returns whether words combine freely, unlike those of names such as `left upper lobe`.
  static func areTags(_ cells: Set<String>) -> Bool {
    let lists = cells.map { $0.split(separator: " ") }.filter { !$0.isEmpty }
    let words = Set(lists.joined())
    let lengthCount = Set(lists.map(\.count)).count
    return words.allSatisfy { Int($0) != nil } ? lengthCount > 1 : lengthCount > 2 && lists.count > 2 * words.count
  }
}
