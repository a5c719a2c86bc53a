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

    /// A regular expression, if the text after the field does not show where it ends.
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
    let endings = Set(zip(paths, names).map { String($0[$1.stem.endIndex...]) })
    if hasSeries {
      parts.append(.anything)
    } else {
      parts += endings.count == 1 ? endings.map(Part.literal) : [.literal("."), .anything]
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
          guard defined.insert(index).inserted else { return .field(name, constraint: nil) }
          let isCut = isCutShort(index, before: parts[(position + 1)...].prefix(2), names: names)
          return .field(name, constraint: fields[index].constraint ?? (isCut ? "[^/]+" : nil))
        }
      })
  }

  /// Whether a field would end within its values, as `{label}_*` does within `pit_bull_7`.
  private func isCutShort(_ index: Int, before next: ArraySlice<Part>, names: [Int: String]) -> Bool {
    guard case .literal(let separator)? = next.first, case .field(let other)? = next.last else { return false }
    return names[other] == nil && fields[index].values.contains { $0.contains(separator) }
  }

  /// Adds the parts of a name or a folder, from left to right.
  private mutating func add(_ names: [Substring], isFolder: Bool) {
    var rests = names
    var prefix = ""

    func consume(_ texts: [some StringProtocol]) {
      rests = zip(rests, texts).map { $0.dropFirst($1.count) }
    }

    let keepsWhole = isFolder && !fields.contains { field in zip(names, field.values).allSatisfy { $0.contains($1) } }
    while !rests.allSatisfy(\.isEmpty) {
      guard !rests.contains(where: \.isEmpty) else { return parts.append(.anything) }
      if let index = knownField(beginning: rests) {
        if !parts.contains(.field(index)) {
          fields[index].prefix = prefix
          fields[index].isInFolder = isFolder
        }
        parts.append(.field(index))
        consume(fields[index].values)
        prefix = ""
        continue
      }
      let isWhole = keepsWhole && rests[0] == names[0]
      let (texts, constraint) = isWhole ? (Self.withoutRole(rests), nil) : Self.nextPart(of: rests)
      if texts.allSatisfy({ $0 == texts[0] }) {
        parts.append(.literal(String(texts[0])))
        prefix += texts[0].lowercased()
      } else {
        parts.append(.field(fields.count))
        fields.append(
          Field(values: texts.map(String.init), prefix: prefix, isInFolder: isFolder, constraint: constraint))
        prefix = ""
      }
      consume(texts)
    }
  }

  /// The index of the longest field with whose values the texts begin.
  private func knownField(beginning texts: [Substring]) -> Int? {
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

  /// The names of folders without a common ending such as `_images`.
  private static func withoutRole(_ names: [Substring]) -> [Substring] {
    guard let index = names[0].lastIndex(where: separators.contains) else { return names }
    let ending = names[0][index...]
    let isRole = PathWords.isRole(ending.dropFirst().lowercased())
    guard isRole, names.allSatisfy({ $0.hasSuffix(ending) && $0 != ending }) else { return names }
    return names.map { $0.dropLast(ending.count) }
  }

  /// The beginnings of some texts that form a literal or a field. None of them is empty.
  private static func nextPart(of texts: [Substring]) -> (texts: [Substring], constraint: String?) {
    let tokens = texts.map { text in text.prefix(1 + zip(text, text.dropFirst()).prefix { !isBoundary($0, $1) }.count) }
    let words = texts.map { $0.prefix { !separators.contains($0) } }
    if tokens.allSatisfy({ $0 == tokens[0] }) {
      // The name of a patient is `case07`, since another dataset may have `patient07`.
      return (PatientWords.people.contains(tokens[0].lowercased()) ? words : tokens, nil)
    }
    guard !words.contains(where: \.isEmpty) else { return (texts, nil) }
    // The field may be the letters before a number, as in `cat01` and `dog01`.
    let areLetters = zip(words, tokens).allSatisfy { word, token in
      word != token && token.allSatisfy(\.isLetter) && word.dropFirst(token.count).allSatisfy(\.isNumber)
    }
    if areLetters, hasFewValues(tokens) { return (tokens, "[^0-9/]+") }
    // All words may have the same ending, as in `01mask`.
    if Set(zip(words, tokens).map { $0.dropFirst($1.count) }).count == 1, words[0] != tokens[0] { return (tokens, nil) }
    let forms = Set(texts.map { $0.filter(separators.contains) })
    guard forms.count > 1 else { return (words, nil) }
    // The texts have different numbers of words. Only the first one, and the last ones that all have, can be told
    // apart.
    guard let form = forms.first, let first = form.first else { return (texts, nil) }
    let heads = withoutSharedWords(texts, forms: forms)
    // The field may have several words, as in `pit_bull_7` and `pug_8`.
    if !heads.joined().contains(where: \.isNumber), hasFewValues(heads) { return (heads, nil) }
    guard forms.allSatisfy({ $0.count > 1 && $0.first == first }), hasFewValues(words) else { return (heads, nil) }
    return (words, "[^/\(first == "_" || first == " " ? "" : "\\")\(first)]+")
  }

  /// Returns the texts without as many of their last words as have the same separators in all texts.
  /// - Parameter forms: the separators of the texts.
  private static func withoutSharedWords(_ texts: [Substring], forms: Set<String>) -> [Substring] {
    let reversed = forms.map { String($0.reversed()) }
    let count = reversed.reduce(reversed[0]) { $0.commonPrefix(with: $1) }.count
    let heads = texts.map { text in
      text[..<(text.indices.filter { separators.contains(text[$0]) }.suffix(count).first ?? text.endIndex)]
    }
    return heads.contains(where: \.isEmpty) ? texts : heads
  }

  private static func hasFewValues(_ texts: [Substring]) -> Bool {
    FieldValues(values: texts.map(String.init)).canBeClass(patients: texts.map { _ in nil })
  }
}
