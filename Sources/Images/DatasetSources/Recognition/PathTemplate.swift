/// The common structure of some paths of the same depth, and the fields in which they differ.
struct PathTemplate {
  /// A part of the paths that differs between them.
  struct Field {
    /// The value of the field for each path.
    var values: [String]

    /// The text before the field in its name or folder, in lower case.
    var prefix = ""

    /// Whether it first occurs in the name of a folder.
    var isInFolder = false

    /// A regular expression, if the text after the field does not delimit it.
    var constraint: String?
  }

  enum Part: Equatable {
    case literal(String)

    /// A field, given by its index in `fields`.
    case field(Int)

    case anything
  }

  private static let separators = Set("_-. ()[]+,")

  /// The fields that were known before, then the new ones.
  private(set) var fields: [Field]

  private(set) var parts: [Part] = []

  /// - Parameters:
  ///   - paths: at least one path, all with the same number of folders. A final `*` stands for the files of a series.
  ///   - known: fields that are used wherever the paths have their values.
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

  /// Adds the parts of a name or a folder, from left to right.
  private mutating func add(_ names: [Substring], isFolder: Bool) {
    // The name of a folder is a single part, unless it contains a known field.
    var isAtomic = isFolder && !fields.contains { field in zip(names, field.values).allSatisfy { $0.contains($1) } }
    var remainders = names
    var prefix = ""
    while !remainders.contains(where: \.isEmpty) {
      let lengths: [Int]
      if let index = knownField(atStartOf: remainders) {
        lengths = fields[index].values.map(\.count)
        addField(at: index, prefix: prefix, isFolder: isFolder)
      } else {
        let (texts, constraint) = isAtomic ? (Self.withoutTypeSuffix(remainders), nil) : Self.nextPart(of: remainders)
        lengths = texts.map(\.count)
        if texts.allSatisfy({ $0 == texts[0] }) {
          parts.append(.literal(String(texts[0])))
        } else {
          fields.append(Field(values: texts.map(String.init), constraint: constraint))
          addField(at: fields.count - 1, prefix: prefix, isFolder: isFolder)
        }
      }
      prefix = if case .literal(let text) = parts.last { prefix + text.lowercased() } else { "" }
      remainders = zip(remainders, lengths).map { $0.dropFirst($1) }
      isAtomic = false
    }
    if !remainders.allSatisfy(\.isEmpty) { parts.append(.anything) }
  }

  private mutating func addField(at index: Int, prefix: String, isFolder: Bool) {
    if !parts.contains(.field(index)) {
      fields[index].prefix = prefix
      fields[index].isInFolder = isFolder
    }
    parts.append(.field(index))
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
  private static func withoutTypeSuffix(_ names: [Substring]) -> [Substring] {
    guard let index = names[0].lastIndex(where: separators.contains) else { return names }
    let suffix = names[0][index...]
    let isTypeWord = PathWords.isTypeWord(suffix.dropFirst().lowercased())
    guard isTypeWord, names.allSatisfy({ $0.hasSuffix(suffix) && $0 != suffix }) else { return names }
    return names.map { $0.dropLast(suffix.count) }
  }

  /// Returns the prefixes of some texts that form the next literal or field. None of them is empty.
  private static func nextPart(of texts: [Substring]) -> (texts: [Substring], constraint: String?) {
    // For `cat01_a`, the first token is `cat`, and the first word is `cat01`.
    let tokens = texts.map(firstToken)
    let words = texts.map { $0.prefix { !separators.contains($0) } }
    if tokens.allSatisfy({ $0 == tokens[0] }) {
      // The ID of a patient is `case07` rather than `07`, since another dataset may have `patient07`.
      return (PatientWords.persons.contains(tokens[0].lowercased()) ? words : tokens, nil)
    }
    guard !words.contains(where: \.isEmpty) else { return (texts, nil) }
    let suffixes = zip(words, tokens).map { $0.dropFirst($1.count) }
    // The field may be the letters before a number, as in `cat01` and `dog01`.
    let areNumbered = suffixes.allSatisfy { !$0.isEmpty && $0.allSatisfy(\.isNumber) }
    if areNumbered, tokens.joined().allSatisfy(\.isLetter), canBeClass(tokens) { return (tokens, "[^0-9/]+") }
    // All words may have the same suffix, as in `01mask`.
    if Set(suffixes).count == 1, !suffixes[0].isEmpty { return (tokens, nil) }
    return nextField(of: texts, firstWords: words)
  }

  /// Returns the first words if all texts have the same separators. Otherwise their words cannot be aligned, except
  /// for the first one and for the last ones that all texts have.
  private static func nextField(of texts: [Substring], firstWords: [Substring]) -> ([Substring], String?) {
    let sequences = Set(texts.map { $0.filter(separators.contains) })
    guard sequences.count > 1 else { return (firstWords, nil) }
    let prefixes = withoutAlignedWords(texts, separatorSequences: sequences)
    // The field may have several words, as in `pit_bull_7` and `pug_8`.
    if !prefixes.joined().contains(where: \.isNumber), canBeClass(prefixes) { return (prefixes, nil) }
    guard let separator = sequences.first?.first, sequences.allSatisfy({ $0.count > 1 && $0.first == separator }),
      canBeClass(firstWords)
    else { return (prefixes, nil) }
    let escape = "_ ".contains(separator) ? "" : #"\"#
    return (firstWords, "[^/\(escape)\(separator)]+")
  }

  /// Returns the text up to its first boundary.
  private static func firstToken(of text: Substring) -> Substring {
    let innerPairs = zip(text, text.dropFirst()).prefix { !isBoundary($0, $1) }
    return text.prefix(innerPairs.count + 1)
  }

  /// Returns the texts without the last words, as far as these follow the same separators in all texts.
  private static func withoutAlignedWords(_ texts: [Substring], separatorSequences: Set<String>) -> [Substring] {
    let reversed = separatorSequences.map { String($0.reversed()) }
    let count = reversed.reduce(reversed[0]) { $0.commonPrefix(with: $1) }.count
    let prefixes = texts.map { text in
      let end = text.indices.filter { separators.contains(text[$0]) }.suffix(count).first
      return text[..<(end ?? text.endIndex)]
    }
    return prefixes.contains(where: \.isEmpty) ? texts : prefixes
  }

  private static func canBeClass(_ texts: [Substring]) -> Bool {
    FieldValues(values: texts.map(String.init)).canBeClass()
  }
}
