import Documents

/// A column whose cells list labels, such as `Edema|Mass` or `['Edema', 'Mass']`.
struct LabelList {
  private let policy: LabelPolicy

  /// The labels that occur, each in one spelling.
  private var names: [String] = []

  /// The items of the cells that were known at the start, since many cells are equal.
  private let itemsByCell: [String: [String]]

  private(set) var notes: [ManifestNote] = []

  init(cells: Set<String> = [], policy: LabelPolicy = LabelPolicy()) {
    self.policy = policy
    itemsByCell = Dictionary(
      uniqueKeysWithValues: cells.map { ($0, Self.items(of: $0, separators: policy.separators)) })
    let items = Set(itemsByCell.values.joined())
    names = items.sorted().uniqued(by: MultiLabel.spellingKey)
    let marksNegatives = items.contains { !MultiLabel.isFinding(label: $0) }
    if cells.contains(""), marksNegatives, let note = policy.blankCellWarning(for: "the column of labels") {
      notes.append(note)
    }
    let others = Self.possibleSeparators(in: items, known: policy.names)
    guard let example = items.sorted().first(where: { $0.contains(where: others.contains) }) else { return }
    let all = policy.separators.filter { separator in cells.contains { $0.contains(separator) } } + others
    notes.warn(
      "\(quoted(example)) is read as a single label. If it lists several, set `label_separator: \"\(all)\"`.")
  }

  func labels(in cells: [String]) -> ImageLabels {
    let items = cells.flatMap { itemsByCell[$0] ?? Self.items(of: $0, separators: policy.separators) }
    return policy.labels(listing: items, among: names)
  }

  static func items(of cell: String, separators: String) -> [String] {
    guard !ClassName.isMissing(cell) else { return [cell] }
    let items = items(ofPythonList: cell) ?? cell.split(whereSeparator: separators.contains).map(trimmed)
    // `No Finding` is one item, even if spaces separate the labels.
    return items.count > 1 && !MultiLabel.isFinding(label: cell) ? [cell] : items
  }

  /// Returns the items of a list as Python or JSON writes it; `nil` for other cells.
  static func items(ofPythonList cell: String) -> [String]? {
    guard cell.hasPrefix("["), cell.hasSuffix("]") else { return nil }
    return cell.matches(of: /'([^']*)'|"([^"]*)"|([^\s,\[\]][^,\[\]]*)/).map { trimmed($0.1 ?? $0.2 ?? $0.3 ?? "") }
  }

  /// Returns the characters that may separate labels. They are proposed or warned of, and never applied unasked.
  ///
  /// A character qualifies if it divides a cell into parts that all occur alone, or if it divides the cells into fewer
  /// distinct parts than there are distinct cells. A space qualifies in `scab`, `spot`, `scab spot`, but not in
  /// `tumor`, `no tumor`.
  /// - Parameter known: names that are labels, whether or not they occur alone.
  static func possibleSeparators(in cells: Set<String>, known: [String] = []) -> String {
    "|;,/+ ".reduce("") { found, separator in
      let texts = Set(cells.flatMap { items(of: $0, separators: found) }).subtracting(known)
      let alone = Set((texts + known).map(MultiLabel.spellingKey))
      let lists = texts.map { items(of: $0, separators: String(separator)).map(MultiLabel.spellingKey) }
      let areCombinations = separator == "|" || Set(lists.joined()).count < Set(lists).count
      let separates = lists.contains { $0.count > 1 && (areCombinations || alone.isSuperset(of: $0)) }
      return separates ? found + String(separator) : found
    }
  }
}
