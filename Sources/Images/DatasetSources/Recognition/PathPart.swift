/// The substrings at one position in all paths, which may be the IDs in a table.
///
/// A position is a range of tokens (runs of letters or of digits) in the name of a folder or file. For example,
/// `p1/img_07.png` has `p1`, `p` and `1` in its folder, and `img_07`, `img` and `07` in its file name.
struct PathPart {
  private struct Position: Hashable {
    /// The index of the path component.
    var level: Int

    var firstToken: Int

    /// The index of the last token, or `Int.max` for the end of the name.
    var lastToken: Int

    /// A key that sorts outer folders first, then from left to right, and then longer substrings first.
    var sortKey: (Int, Int, Int) { (level, firstToken, -lastToken) }
  }

  /// IDs start within the first tokens of a name, and have only a few tokens or extend to the end of the name.
  private static let maxStartTokens = 8
  private static let maxTokens = 6

  /// A numeric column can match a few paths by accident. So a match needs `minMatches` IDs, which must also be a large
  /// fraction of those in the paths, or of those in the table.
  private static let minMatches = 4
  private static let minPercentOfPaths = 50
  private static let minPercentOfTable = 90

  /// The substring of each path; `nil` if the path is too short.
  private let substrings: [String?]

  /// The distinct substrings, as normalized IDs.
  private let ids: Set<String>

  private init(_ substrings: [String?]) {
    self.substrings = substrings
    ids = Set(substrings.compactMap { $0.map(TextNormalization.normalizedID) })
  }

  /// Returns a part for each position that occurs in any of the paths.
  static func all(in paths: [String]) -> [PathPart] {
    let substringsOfPaths = paths.map(substringsByPosition)
    let positions = Set(substringsOfPaths.flatMap(\.keys)).sorted { $0.sortKey < $1.sortKey }
    return positions.map { position in PathPart(substringsOfPaths.map { $0[position] }) }
  }

  private static func substringsByPosition(in path: String) -> [Position: String] {
    var substrings: [Position: String] = [:]
    for (level, name) in ImageFileName(path).stem.split(separator: "/").map(Array.init).enumerated() {
      let tokens = tokenRanges(in: name)
      for first in tokens.indices.prefix(maxStartTokens) {
        let rest = name[tokens[first].lowerBound...]
        substrings[Position(level: level, firstToken: first, lastToken: .max)] = String(rest)
        for last in tokens.indices[first...].prefix(maxTokens) {
          let position = Position(level: level, firstToken: first, lastToken: last)
          substrings[position] = String(rest[..<tokens[last].upperBound])
        }
      }
    }
    return substrings
  }

  /// Returns the ranges of the tokens, without the separators: `0..<3` and `4..<6` for `img_07`.
  private static func tokenRanges(in name: [Character]) -> [Range<Int>] {
    let starts = name.indices.filter { $0 == 0 || PathSegmenter.isBoundary(name[$0 - 1], name[$0]) }
    let ranges = zip(starts, starts.dropFirst() + [name.count]).map { $0..<$1 }
    return ranges.filter { name[$0.lowerBound].isLetter || name[$0.lowerBound].isNumber }
  }

  /// Returns the part with `nil` for the paths that are not included.
  func restricted(to isIncluded: [Bool]) -> PathPart {
    PathPart(zip(substrings, isIncluded).map { $1 ? $0 : nil })
  }

  /// Returns the number of distinct IDs in common with a table column; `nil` if they may match by accident.
  func matchCount(with tableIDs: Set<String>) -> Int? {
    let count = ids.intersection(tableIDs).count
    let coversPaths = 100 * count >= Self.minPercentOfPaths * ids.count
    let coversTable = 100 * count >= Self.minPercentOfTable * tableIDs.count
    return count >= Self.minMatches && (coversPaths || coversTable) ? count : nil
  }

  /// Returns the substring of each path if it is among the IDs of a table column, and otherwise `nil`.
  func substrings(among tableIDs: Set<String>) -> [String?] {
    substrings.map { text in text.flatMap { tableIDs.contains(TextNormalization.normalizedID($0)) ? $0 : nil } }
  }
}
