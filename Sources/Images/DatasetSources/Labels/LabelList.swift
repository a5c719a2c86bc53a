import Documents
import Foundation

/// The way in which the cells of a column list labels: `Edema|Mass`, `['Edema', 'Mass']`, or `clear road water`.
struct LabelList {
  private var separators = MultiLabel.separators

  /// The labels for which an item stands, if it is spelled differently or is itself a list.
  private var labelsByItem: [String: [String]] = [:]

  /// Sentences about what has been guessed.
  private(set) var notes: [SensitiveText] = []

  /// Creates the syntax in which each of the usual separators counts.
  init() {}

  /// Takes the first separator that any cell has, so that the others may occur in names.
  /// - Parameter known: the labels of the models that are tested; empty for training images.
  init(cells: Set<String>, known: [String]) {
    let lists = cells.filter { MultiLabel.label(spelled: $0, among: known) == nil }
    separators = Array(separators.filter { separator in lists.contains { $0.contains(separator) } }.prefix(1))
    if separators.isEmpty, !known.contains(where: { $0.contains(" ") }), Self.areTags(cells) {
      separators = [" "]
      notes.append("Each word in the column of the labels is taken for a label.")
    }
    labelsByItem = Dictionary(uniqueKeysWithValues: Set(cells.flatMap(labels)).map { ($0, [$0]) })
    // A small test set has too few combinations for `areTags`.
    let mayHaveTags = separators.isEmpty && !known.isEmpty
    for separator in MultiLabel.separators + ["/", "+"] + (mayHaveTags ? [" "] : []) {
      splitNames(at: separator, known: known)
    }
    mergeSpellings(known: known)
  }

  func labels(in cell: String) -> [String] {
    let items = Self.items(ofPythonList: cell) ?? cell.split(whereSeparator: separators.contains).map(trimmed)
    return items.flatMap { labelsByItem[$0] ?? [$0] }
  }

  private var names: [String] { Set(labelsByItem.values.joined()).sorted() }

  /// If a name consists of labels with a character between them, splits all names in which it follows or precedes one.
  private mutating func splitNames(at separator: Character, known: [String]) {
    let vocabulary = Set((names + known).map(MultiLabel.spellingKey))
    func isLabel(_ name: String) -> Bool {
      vocabulary.contains(MultiLabel.spellingKey(name))
    }

    func parts(of name: String) -> [String] {
      let parts = name.split(separator: separator).map(trimmed)
      let isWhole =
        MultiLabel.label(spelled: name, among: known) != nil || ClassName.missingValues.contains(name.lowercased())
      return !isWhole && parts.count > 1 && parts.contains(where: isLabel) ? parts : [name]
    }

    guard let example = names.first(where: { parts(of: $0).count > 1 && parts(of: $0).allSatisfy(isLabel) }) else {
      return
    }
    labelsByItem = labelsByItem.mapValues { $0.flatMap(parts) }
    notes.append("Labels such as \(quoted(example)) are read as lists.")
  }

  private mutating func mergeSpellings(known: [String]) {
    var spellings: [String: String] = [:]
    // Single letters may be the very thing that is recognized.
    let all = Dictionary(grouping: (known + names).uniqued().filter { $0.count > 1 }, by: MultiLabel.spellingKey)
    for variants in all.values.sorted(by: { $0[0] < $1[0] }) where variants.count > 1 {
      for name in variants where !known.contains(name) {
        spellings[name] = variants[0]
      }
      notes.append("\(variants.map(quoted).list("and")) are taken for one label.")
    }
    labelsByItem = labelsByItem.mapValues { $0.map { spellings[$0] ?? $0 } }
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
