import Documents

/// What a study file says about the labels of a multi-label dataset: which ones count, and what their values mean.
package struct LabelPolicy: Codable, Sendable, Equatable {
  /// What training makes of an uncertain label: U-Ignore, U-Zeros or U-Ones (Irvin et al., "CheXpert", 2019).
  package enum Replacement: String, Codable, Sendable, CaseIterable {
    case ignore, negative, positive
  }

  /// The labels that the field `labels` lists; empty for `all`.
  package var names: [String] = []

  /// The characters between the labels in a cell.
  package var separators = "|"

  /// The meanings that the study file states, by `key(of:)`. They override the defaults.
  package var values: [String: ImageLabels.Value] = [:]

  /// The label for which another name stands.
  package var aliases: [String: String] = [:]

  package var uncertain = Replacement.ignore

  /// The value of a label on which the rows, annotations or masks of an image disagree; `nil` if it is not stated. Only
  /// studies from before version 6 have such labels then, which are positive if any row or annotation says so.
  package var disputed: ImageLabels.Value?

  package static let fields = [
    FieldDefinition(
      "labels",
      """
      For images with [several labels](several-labels.md): `all`, or some of them, such as `[Edema, Mass]`. Each \
      gets a binary experiment on the same split, with its own objects as masks.
      """),
    FieldDefinition(
      "label_separator",
      #"The character between the labels in a cell: `"|"` by default. With several, such as `";,"`, each one counts."#),
    FieldDefinition(
      "label_values",
      """
      The [meaning of values](several-labels.md#what-values-mean) in the columns of labels: `positive`, `negative`, \
      `uncertain` or `missing`, such as `{-1: negative, "": missing}`. Other values keep their default meaning.
      """),
    FieldDefinition(
      "label_aliases",
      "Other names of labels in tables, annotations, arrays and paths of masks, such as `{Infiltrate: Infiltration}`."),
    FieldDefinition(
      "uncertain_labels",
      """
      What training makes of uncertain labels: `ignore` (default), `negative` or `positive`. They are always left out \
      of validation and testing.
      """),
    FieldDefinition(
      "disputed_labels",
      """
      The meaning of a label on which the rows, annotations or masks of an image disagree: `uncertain`, `positive`, \
      `negative` or `missing`.
      """),
  ]

  package init() {}

  /// Reads the fields of `data`; `nil` unless they include `labels`.
  init?(_ fields: DocumentFields) throws {
    guard let labels = fields["labels"] else {
      try fields.reject(Self.fields.names, "it needs `labels`")
      return nil
    }
    try fields.reject(
      ["label_threshold", "label_from_mask", "classes", "ordered", "positive", "stamp", "counterexamples"],
      "`labels` gives each label two classes of its own")
    if labels.node.text != "all" {
      names = try labels.itemOrItems(expected: "`all` or names of labels").map(Self.name)
      if let name = names.firstDuplicate(by: \.self) { throw labels.error("duplicate label \(quoted(name))") }
    }
    try readRules(fields)
  }

  /// Reads a mapping with only the fields that say what the labels in a table mean.
  package init(rules field: DocumentField) throws {
    separators = ""
    try readRules(field.fields(known: ["label_separator", "label_values", "label_aliases", "disputed_labels"]))
  }

  /// Takes over what other rules state.
  package mutating func adopt(_ rules: LabelPolicy) {
    if !rules.separators.isEmpty { separators = rules.separators }
    values.merge(rules.values) { $1 }
    aliases.merge(rules.aliases) { $1 }
    disputed = rules.disputed ?? disputed
  }

  private mutating func readRules(_ fields: DocumentFields) throws {
    if let field = fields["label_separator"] {
      separators = try field.text(expected: #"a punctuation mark or a space in quotation marks, such as ";""#) {
        !$0.isEmpty && !$0.contains { $0.isLetter || $0.isNumber }
      }
    }
    for (cell, meaning) in try fields["label_values"]?.entries(expected: "meanings, such as `{2: positive}`") ?? [] {
      values[Self.key(of: cell.node.text ?? "")] = try meaning.choice(ImageLabels.Value.self)
    }
    for (alias, label) in try fields["label_aliases"]?.entries(expected: "the label for each other name") ?? [] {
      aliases[try Self.name(alias)] = try Self.name(label)
    }
    uncertain = try fields["uncertain_labels"]?.choice(Replacement.self) ?? uncertain
    disputed = try fields["disputed_labels"]?.choice(ImageLabels.Value.self)
  }

  private static func name(_ field: DocumentField) throws -> String {
    try field.nonEmptyText(expected: "the name of a label")
  }

  /// Returns the same text for all spellings of a value, such as `1`, `1.0` and `1,00`, or `Yes` and `yes`.
  static func key(of cell: String) -> String {
    let text = trimmed(cell).lowercased()
    // Long identifiers would lose their last digits as floating-point numbers.
    return (Int(text) ?? decimalNumber(text).flatMap(Int.init(exactly:))).map(String.init) ?? text
  }

  /// Returns the meaning of a cell; `nil` if neither the study file nor the defaults give it one.
  package func value(of cell: String) -> ImageLabels.Value? {
    guard cell != CSVTable.absentCell else { return .missing }
    let key = Self.key(of: cell)
    if let stated = values[key] { return stated }
    return switch key {
    case "1", "yes", "y", "true", "x": .positive
    case "0", "no", "n", "false", "": .negative
    case "-1", "uncertain": .uncertain
    default: TextNormalization.normalizedValue(key) == nil ? .missing : nil
    }
  }

  /// The values to which the study file gives another meaning than they have by default, in alphabetical order.
  package var redefinedValues: [(cell: String, meaning: ImageLabels.Value)] {
    values.sorted { $0.key < $1.key }.filter { cell, meaning in
      LabelPolicy().value(of: cell).map { $0 != meaning } ?? false
    }.map { ($0.key, $0.value) }
  }

  /// Returns the doubt about blank cells in a table that marks other negative images explicitly; `nil` if the study
  /// file says what a blank means.
  /// - Parameter columns: the columns with such cells, as a phrase.
  func blankCellDoubt(for columns: String) -> ManifestNote? {
    guard values[""] == nil else { return nil }
    let text: DatasetMessage = """
      Blank cells of \(columns) may be negative or not labeled yet, since the table marks other negative images \
      explicitly. Fill them in, with `n/a` if the label is unknown, or set `label_values: {"": missing}` or \
      `label_values: {"": negative}` in `data`.
      """
    return ManifestNote(text, kind: .contradiction)
  }

  /// Returns the doubt about images with disputed labels; none if the study file says what these mean.
  package func doubt(_ text: String, files: [String]) -> [ManifestNote] {
    let fix = "Correct them, or set `disputed_labels: uncertain` in `data`, or `positive` if one finding suffices"
    return .doubt(text, files: disputed == nil ? files : [], fix: fix)
  }

  /// Returns the labels of an image, of which the disputed ones have the value that the study file states.
  package func settling(_ disputedLabels: [String], in labels: ImageLabels) -> ImageLabels {
    disputed.map { labels.setting(disputedLabels, to: $0) } ?? labels
  }

  /// Returns the label for which a name stands. Case does not matter, and `_` is a space.
  /// - Parameter others: the labels that the name may stand for besides `names`.
  func label(named name: String, among others: [String] = []) -> String {
    if let alias = MultiLabel.label(spelled: name, among: aliases.keys.sorted()), let label = aliases[alias] {
      return label
    }
    return MultiLabel.label(spelled: name, among: names) ?? MultiLabel.label(spelled: name, among: others) ?? name
  }

  /// Returns the labels of an image from a list, such as that of its objects. An empty list means the same as a blank.
  /// An item such as `uncertain` or `n/a` is the value of all labels that are not listed.
  /// - Parameter others: see `label(named:among:)`.
  func labels(listing names: [String], among others: [String] = []) -> ImageLabels {
    guard !names.isEmpty else { return ImageLabels(others: value(of: "") ?? .missing) }
    let values = names.filter { name in
      guard !self.names.contains(name), let value = value(of: name) else { return false }
      // By default, `0` and `1` are the names of labels, since some datasets number them.
      return value == .negative ? name.isEmpty || self.values[Self.key(of: name)] != nil : value != .positive
    }
    let listed = names.filter { !values.contains($0) }.map {
      (label(named: $0, among: others), ImageLabels.Value.positive)
    }
    return ImageLabels(Dictionary(listed) { first, _ in first }, others: values.compactMap(value).max() ?? .negative)
  }

  /// Returns the class for training: 1 for a positive image, 0 for a negative one, and `nil` if it is left out.
  package func classIndex(of value: ImageLabels.Value) -> Int? {
    guard value == .uncertain, uncertain != .ignore else { return value.classIndex }
    return uncertain == .positive ? 1 : 0
  }
}
