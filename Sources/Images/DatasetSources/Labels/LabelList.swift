import Documents

/// A column whose cells list labels, such as `Edema|Mass` or `['Edema', 'Mass']`.
struct LabelList {
  private static let punctuation = "|;,/+"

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
    if cells.contains(""), marksNegatives, let note = policy.blankCellDoubt(for: "the column of labels") {
      notes.append(note)
    }
    if let doubt = doubt(aboutSeparatorsIn: items, of: cells) { notes.append(doubt) }
  }

  /// Returns a doubt if an item may be a list, whose labels would then be missed; `nil` if there is none.
  private func doubt(aboutSeparatorsIn items: Set<String>, of cells: Set<String>) -> ManifestNote? {
    let named = policy.names + policy.aliases.keys
    let likely = Self.possibleSeparators(in: items, known: named)
    let used = policy.separators.filter { separator in cells.contains { $0.contains(separator) } }
    // If no cell is known to be a list, a wanted label within a longer text may be an item of one.
    let hasLists = !used.isEmpty || cells.contains { Self.items(ofPythonList: $0) != nil }
    let marks = Self.punctuation + (policy.names.isEmpty ? "\n" : "\n&:")
    let phrases = hasLists ? [] : policy.names.map { " \($0.lowercased()) " }
    let wanted = named + (policy.names.isEmpty ? items.filter(MultiLabel.isFinding(label:)) : [])
    let keys = Set(wanted.map(MultiLabel.spellingKey))
    let list = items.sorted().first { item in
      guard !item.isEmpty, MultiLabel.label(spelled: item, among: named) == nil else { return false }
      if MultiLabel.isFinding(label: item), phrases.contains(where: { " \(item.lowercased()) ".contains($0) }) {
        return true
      }
      let parts = Self.items(of: item, separators: likely + marks)
      guard parts != [item] else { return false }
      return parts.map(MultiLabel.spellingKey).contains(where: keys.contains)
        || policy.names.isEmpty && item.contains(where: likely.contains)
    }
    guard let list else { return nil }
    let found = likely + marks.filter { list.contains($0) }
    let all = String(Array(used + (found.isEmpty ? " " : found)).uniqued()).replacing("\n", with: "\\n")
    let name = YAMLText.scalar(list).safeForLine
    let splitsLabel = all.contains(" ") && policy.names.contains { $0.contains(" ") }
    let fix = splitsLabel ? "put `|` between them" : #"set `label_separator: "\#(all)"` in `data`"#
    let text: DatasetMessage = """
      \(quoted(list)) may list several labels. If so, \(fix). If it is one label, \
      set `label_aliases: {\(name): \(name)}`.
      """
    return ManifestNote(text, kind: .contradiction)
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

  /// Returns the characters that may separate labels. A study proposes them, and never applies them unasked.
  ///
  /// A character qualifies if it divides a cell into parts that all occur alone, or if it divides the cells into fewer
  /// distinct parts than there are distinct cells. A space qualifies in `scab`, `spot`, `scab spot`, but not in
  /// `tumor`, `no tumor`.
  /// - Parameter known: names that are labels, whether or not they occur alone.
  static func possibleSeparators(in cells: Set<String>, known: [String] = []) -> String {
    (punctuation + " ").reduce("") { found, separator in
      let texts = Set(cells.flatMap { items(of: $0, separators: found) }).subtracting(known)
      let alone = Set((texts + known).map(MultiLabel.spellingKey))
      let lists = texts.map { items(of: $0, separators: String(separator)).map(MultiLabel.spellingKey) }
      let areCombinations = separator == "|" || Set(lists.joined()).count < Set(lists).count
      let separates = lists.contains { $0.count > 1 && (areCombinations || alone.isSuperset(of: $0)) }
      return separates ? found + String(separator) : found
    }
  }
}
