/// The common structure of some paths of the same depth, and the fields in which they differ.
///
/// For example, `cat/img_01.png` and `dog/img_02.png` give a field, the literal `/img_`, a field, and `.png`. A word is
/// the text between separators, such as `cat01`, and a token is a run of digits or of letters in it, such as `cat`.
struct PathTemplate {
  /// A segment of the paths. It is kept as a field if it differs between them, and otherwise becomes a literal.
  struct Field {
    /// One value per path.
    var values: [String]

    /// A regular expression, if the text after the field does not delimit it.
    let constraint: String?

    /// The text before the field in its file name or folder name, in lower case.
    var prefix = ""

    /// Whether it first occurs in the name of a folder.
    var isInFolder = false

    init(_ values: [some StringProtocol], constraint: String? = nil) {
      self.values = values.map { String($0) }
      self.constraint = constraint
    }

    var distinctValues: Set<String> { Set(values) }

    /// The last word before the first number of the field, such as `case` for `case_07` and `Case07`.
    var precedingWord: String {
      let starts = Set(values.map { $0.prefix { !$0.isNumber }.lowercased() })
      let text = prefix + (starts.count == 1 ? starts.joined() : "")
      return String(text.split { !$0.isLetter }.last ?? "")
    }

    /// Whether paths with the same value in this field also have the same value in another.
    func determines(_ other: Field) -> Bool {
      combinationCount(with: other) == distinctValues.count
    }

    func combinationCount(with other: Field) -> Int {
      Set(zip(values, other.values).map { [$0, $1] }).count
    }
  }

  enum Part: Equatable {
    case literal(String)

    /// A field, given by its index in `fields`.
    case field(Int)

    case anything

    var literal: String? { if case .literal(let text) = self { text } else { nil } }
  }

  private static let separators = Set("_-. ()[]+,")

  /// The fields that were known before, then the new ones.
  private(set) var fields: [Field]

  private(set) var parts: [Part] = []

  /// - Parameters:
  ///   - paths: at least one path, all with the same number of folders. A final `*` stands for the files of a series.
  ///   - known: fields found earlier, such as a table's join key. They are reused wherever the paths have their values.
  init(_ paths: [String], known: [Field] = []) {
    fields = known
    let names = paths.map(ImageFileName.init)
    let hasSeries = paths.contains { $0.hasSuffix("*") }
    let components = names.map { $0.stem.split(separator: "/", omittingEmptySubsequences: false) }
    for level in components[0].indices.dropLast() {
      add(components.map { $0[level] }, isFolder: true)
      parts.append(.literal("/"))
    }
    add(components.map { ($0.last ?? "").prefix { $0 != "*" } }, isFolder: false)
    let extensions = Set(zip(paths, names).map { String($0[$1.stem.endIndex...]) })
    if hasSeries {
      parts.append(.anything)
    } else {
      parts += extensions.count == 1 ? extensions.map(Part.literal) : [.literal("."), .anything]
    }
  }

  /// Returns the pattern in which fields without a name are `*`.
  func pattern(names: [Int: String]) -> WildcardPattern {
    var defined: Set<Int> = []
    return WildcardPattern(
      parts: parts.indices.map { position in
        switch parts[position] {
        case .literal(let text): return .literal(text)
        case .anything: return .anything
        case .field(let index):
          guard let name = names[index] else { return .anything }
          guard defined.insert(index).inserted else { return .field(name) }
          let isGreedy = needsGreedyMatch(index, before: parts[(position + 1)...].prefix(2), names: names)
          return .field(name, constraint: fields[index].constraint ?? (isGreedy ? "[^/]+" : nil))
        }
      })
  }

  /// Whether a lazy match would end too early, as `{label}_*` does after `pit` in `pit_bull_7`.
  private func needsGreedyMatch(_ index: Int, before next: ArraySlice<Part>, names: [Int: String]) -> Bool {
    guard case .literal(let separator)? = next.first, case .field(let other)? = next.last else { return false }
    return names[other] == nil && fields[index].values.contains { $0.contains(separator) }
  }

  /// Adds the parts of one component of the paths, from left to right.
  private mutating func add(_ names: [Substring], isFolder: Bool) {
    var remainders = names
    let hasKnownField = fields.contains { field in zip(names, field.values).allSatisfy { $0.contains($1) } }
    // The name of a folder is not split into words, unless it contains a known field.
    if isFolder, !hasKnownField, !names.contains(where: \.isEmpty) {
      addPart(Field(Self.withoutTypeWordSuffix(names)), consuming: &remainders, isFolder: true)
    }
    while !remainders.contains(where: \.isEmpty) {
      if let index = knownField(atStartOf: remainders) {
        addField(at: index, consuming: &remainders, isFolder: isFolder)
      } else {
        addPart(Self.nextSegment(of: remainders), consuming: &remainders, isFolder: isFolder)
      }
    }
    if !remainders.allSatisfy(\.isEmpty) { parts.append(.anything) }
  }

  /// Adds a new field, or a literal if its value is the same in all paths, and removes it from the texts.
  private mutating func addPart(_ field: Field, consuming texts: inout [Substring], isFolder: Bool) {
    if field.distinctValues.count == 1 {
      parts.append(.literal(field.values[0]))
      texts = texts.map { $0.dropFirst(field.values[0].count) }
    } else {
      fields.append(field)
      addField(at: fields.count - 1, consuming: &texts, isFolder: isFolder)
    }
  }

  private mutating func addField(at index: Int, consuming texts: inout [Substring], isFolder: Bool) {
    if !parts.contains(.field(index)) {
      let literals = parts.reversed().prefix { $0.literal != nil && $0.literal != "/" }.compactMap(\.literal)
      fields[index].prefix = literals.reversed().joined().lowercased()
      fields[index].isInFolder = isFolder
    }
    parts.append(.field(index))
    texts = zip(texts, fields[index].values).map { text, value in text.dropFirst(value.count) }
  }

  /// Returns the index of the longest field whose values are prefixes of the texts.
  private func knownField(atStartOf texts: [Substring]) -> Int? {
    fields.indices.filter { index in
      zip(texts, fields[index].values).allSatisfy { text, value in
        guard text.hasPrefix(value), let last = value.last else { return false }
        return text.dropFirst(value.count).first.map { Self.isBoundary(last, $0) } ?? true
      }
    }.max { fields[$0].values[0].count < fields[$1].values[0].count }
  }

  /// Whether a word, a number or a separator ends between two characters.
  static func isBoundary(_ first: Character, _ second: Character) -> Bool {
    separators.contains(first) || separators.contains(second) || first.isNumber != second.isNumber
  }

  /// Returns the names of folders without a common suffix such as `_images`.
  private static func withoutTypeWordSuffix(_ names: [Substring]) -> [Substring] {
    guard let index = names[0].lastIndex(where: separators.contains) else { return names }
    let suffix = names[0][index...]
    let isTypeWord = PathWords.isTypeWord(suffix.dropFirst().lowercased())
    guard isTypeWord, names.allSatisfy({ $0.hasSuffix(suffix) && $0 != suffix }) else { return names }
    return names.map { $0.dropLast(suffix.count) }
  }

  /// Returns the non-empty prefixes of some texts that form the next literal or field: the first tokens if they are
  /// constant, could be class labels or have a constant suffix, and otherwise whole words.
  private static func nextSegment(of texts: [Substring]) -> Field {
    let tokens = texts.map(firstToken)
    let words = texts.map { $0.prefix { !separators.contains($0) } }
    if tokens.allSatisfy({ $0 == tokens[0] }) {
      // The ID of a patient is `case07` rather than `07`, since another dataset may have `patient07`.
      return Field(PathKeywords.patients.contains(tokens[0].lowercased()) ? words : tokens)
    }
    guard !words.contains(where: \.isEmpty) else { return Field(texts) }
    let suffixes = zip(words, tokens).map { $0.dropFirst($1.count) }
    // The field may be the letters before a number, as in `cat01` and `dog01`.
    let areNumbered = suffixes.allSatisfy { !$0.isEmpty && $0.allSatisfy(\.isNumber) }
    if areNumbered, tokens.joined().allSatisfy(\.isLetter), couldBeLabels(tokens) {
      return Field(tokens, constraint: "[^0-9/]+")
    }
    // All words may have the same suffix, as in `01mask`.
    if Set(suffixes).count == 1, !suffixes[0].isEmpty { return Field(tokens) }
    return multiWordSegment(of: texts, firstWords: words)
  }

  /// Returns the first word of each text, or several words if the texts differ in their numbers of words.
  private static func multiWordSegment(of texts: [Substring], firstWords: [Substring]) -> Field {
    let separatorPatterns = Set(texts.map { $0.filter(separators.contains) })
    guard separatorPatterns.count > 1 else { return Field(firstWords) }
    let prefixes = withoutTrailingWords(texts, separatorPatterns: separatorPatterns)
    // The class may have several words, as in `pit_bull_7` and `pug_8`.
    if !prefixes.joined().contains(where: \.isNumber), couldBeLabels(prefixes) { return Field(prefixes) }
    // The class may be followed by an ID with a varying number of words, as in `cat_a_7` and `dog_a_b_8`.
    let separator = separatorPatterns.first?.first
    let haveSameFirstSeparator = separatorPatterns.allSatisfy { $0.count > 1 && $0.first == separator }
    guard let separator, haveSameFirstSeparator, couldBeLabels(firstWords) else { return Field(prefixes) }
    // Separators other than the underscore and the space are escaped in the regular expression.
    let escape = separator == "_" || separator == " " ? "" : #"\"#
    return Field(firstWords, constraint: "[^/\(escape)\(separator)]+")
  }

  /// Returns the text up to its first boundary.
  private static func firstToken(of text: Substring) -> Substring {
    let innerPairs = zip(text, text.dropFirst()).prefix { !isBoundary($0, $1) }
    return text.prefix(innerPairs.count + 1)
  }

  /// Removes the trailing words that all texts have: `pit_bull_7` and `pug_8` become `pit_bull` and `pug`.
  /// - Parameter separatorPatterns: the texts without their words, here `__` and `_`.
  private static func withoutTrailingWords(_ texts: [Substring], separatorPatterns: Set<String>) -> [Substring] {
    let reversed = separatorPatterns.map { String($0.reversed()) }
    let count = reversed.reduce(reversed[0]) { $0.commonPrefix(with: $1) }.count
    let prefixes = texts.map { text in
      let end = text.indices.filter { separators.contains(text[$0]) }.suffix(count).first
      return text[..<(end ?? text.endIndex)]
    }
    return prefixes.contains(where: \.isEmpty) ? texts : prefixes
  }

  private static func couldBeLabels(_ texts: [Substring]) -> Bool {
    FieldValues(values: texts.map(String.init)).canBeClass()
  }
}
