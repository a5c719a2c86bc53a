/// The common structure of some paths of the same depth: literals, and fields (placeholders) where the paths differ.
///
/// For example, `cat/img_01.png` and `dog/img_02.png` give a field, the literal `/img_`, a field, and `.png`.
struct PathTemplate {
  /// A placeholder, with the text that it stands for in each path.
  struct Field {
    var values: [String]

    /// A regular expression, if the text after the field does not delimit it.
    var constraint: String?

    /// The text before the field in its file name or folder name, in lower case.
    var prefix = ""

    /// Whether it first occurs in the name of a folder.
    var isInFolder = false

    var distinctValues: Set<String> { Set(values) }

    /// The word that precedes the digits, in the prefix or in the values, such as `case` for `case_07` and `Case07`.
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

  /// The fields that were known before, then the new ones.
  private(set) var fields: [Field]

  private(set) var parts: [Part] = []

  /// - Parameters:
  ///   - paths: at least one path, all with the same number of folders. A final `*` stands for a DICOM series.
  ///   - known: fields found earlier, such as a table's join key. They are reused wherever the paths have their values.
  init(_ paths: [String], known: [Field] = []) {
    fields = known
    let stems = paths.map { ImageFileName($0).stem }
    let components = stems.map { $0.split(separator: "/", omittingEmptySubsequences: false) }
    for level in components[0].indices.dropLast() {
      add(components.map { $0[level] }, isFolder: true)
      parts.append(.literal("/"))
    }
    add(components.map { ($0.last ?? "").prefix { $0 != "*" } }, isFolder: false)
    let extensions = zip(paths, stems).map { path, stem in String(path.dropFirst(stem.count)) }
    if paths.contains(where: { $0.hasSuffix("*") }) {
      parts.append(.anything)
    } else {
      parts += Set(extensions).count == 1 ? [.literal(extensions[0])] : [.literal("."), .anything]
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
    let hasExistingField = fields.contains { field in zip(names, field.values).allSatisfy { $0.contains($1) } }
    // The name of a folder is not split into words, unless it contains an existing field.
    if isFolder, !hasExistingField, !names.contains(where: \.isEmpty) {
      addPart(PathSegmenter.segment(ofFolders: names), consuming: &remainders, isFolder: true)
    }
    while !remainders.contains(where: \.isEmpty) {
      if let index = existingField(atStartOf: remainders) {
        addField(at: index, consuming: &remainders, isFolder: isFolder)
      } else {
        addPart(PathSegmenter(remainders).firstSegment, consuming: &remainders, isFolder: isFolder)
      }
    }
    if !remainders.allSatisfy(\.isEmpty) { parts.append(.anything) }
  }

  /// Adds a literal if a segment is the same in all paths, and otherwise a new field. Removes it from the texts.
  private mutating func addPart(_ segment: PathSegment, consuming texts: inout [Substring], isFolder: Bool) {
    let values = segment.values.map(String.init)
    if Set(values).count == 1 {
      parts.append(.literal(values[0]))
      texts = texts.map { $0.dropFirst(values[0].count) }
    } else {
      fields.append(Field(values: values, constraint: segment.constraint))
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
  private func existingField(atStartOf texts: [Substring]) -> Int? {
    fields.indices.filter { index in
      zip(texts, fields[index].values).allSatisfy { text, value in
        guard text.hasPrefix(value), let last = value.last else { return false }
        return text.dropFirst(value.count).first.map { PathSegmenter.isBoundary(last, $0) } ?? true
      }
    }.max { fields[$0].values[0].count < fields[$1].values[0].count }
  }
}
