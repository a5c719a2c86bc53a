import DatasetSources
import Documents
import Foundation

/// A component of the image paths (a folder or a part of the file name) that might identify the patient.
struct PathField {
  /// The pattern that finds the field, as `{patient}`, at the end of a path.
  let pattern: WildcardPattern

  /// The field's value for each path. An element is `nil` if the pattern does not match that path.
  let values: [String?]

  let distinctValues: Set<String>

  /// The word before the field's number, such as `case` for `case_07` and `Case07`. Empty if the paths have different
  /// words there.
  private let word: String

  /// The maximum number of file name formats (sequences of words and separators) that are searched for fields.
  private static let maxForms = 3

  /// The maximum number of folder levels above a file that are considered as fields.
  private static let maxFolders = 3

  /// Whether the field's number follows a keyword for a patient or a group of images, such as `patient` or `video`.
  var hasPatientKeyword: Bool { PathKeywords.patientsAndGroups.contains(word) }

  /// Whether a word such as `slice` or `site` says that the field is no patient.
  var hasOtherMeaning: Bool { (PathKeywords.slices + PathKeywords.sites).contains(word) }

  /// Whether the values look like identifiers rather than words: all of them contain a digit, or all have the same
  /// length.
  var hasIdentifiers: Bool {
    Set(distinctValues.map(\.count)).count == 1 || distinctValues.allSatisfy { $0.contains(where: \.isNumber) }
  }

  /// Returns the parts of the paths whose values repeat, from the outermost folder to the end of the file name. A whole
  /// file name does not count as such a part.
  static func all(in paths: [String]) -> [PathField] {
    let sample = paths.evenlySpacedSample(of: 500)
    let stems = sample.map { ImageFileName(NSString(string: $0).lastPathComponent).stem }
    let patient = WildcardPattern.Part.field("patient")
    let depth = min(sample.map { $0.count { $0 == "/" } }.max() ?? 0, maxFolders)
    var candidates = (0..<depth).reversed().map { count in
      (parts: [patient] + Array(repeating: [.literal("/"), .anything], count: count + 1).joined(), word: "")
    }
    let forms = Dictionary(grouping: stems.map(runs)) { $0.map { isWord($0) ? "" : $0 } }.values
    for names in forms.sorted(by: { ($1.count, $0[0].joined()) < ($0.count, $1[0].joined()) }).prefix(maxForms) {
      let positions = names[0].indices.filter { isWord(names[0][$0]) }
      for position in positions where positions.count > 1 {
        let parts = names[0].enumerated().map { $0 == position ? patient : isWord($1) ? .anything : .literal($1) }
        let words = Set(names.map { $0[..<position].last(where: isWord)?.lowercased() ?? "" })
        candidates.append((parts + [.literal("."), .anything], words.count == 1 ? words.joined() : ""))
      }
    }
    // Names such as `p07img3` and `ALWI003` have no separators.
    for (constraint, next) in [("[A-Za-z]*[0-9]+", "[A-Za-z]"), ("[A-Za-z]+", "[0-9]")] {
      candidates.append(([.field("patient", constraint: constraint), .field("rest", constraint: next + "[^/]*")], ""))
    }
    return candidates.compactMap { PathField(WildcardPattern(parts: $0.parts), after: $0.word, in: paths) }
  }

  private init?(_ pattern: WildcardPattern, after precedingWord: String, in paths: [String]) {
    self.pattern = pattern
    values = pattern.values(atEndOf: paths).map { $0?["patient"] }
    distinctValues = Set(values.compactMap(\.self))
    guard distinctValues.count > 1, distinctValues.count < values.count(where: { $0 != nil }) else { return nil }
    let areNumbers = distinctValues.allSatisfy { $0.first?.isNumber == true }
    let words = Set(distinctValues.map { PathKeywords.wordBeforeNumber(in: $0) })
    word = areNumbers ? precedingWord : words.count == 1 ? words.joined() : ""
  }

  /// Divides a name into runs of letters and digits, and runs of other characters.
  private static func runs(in name: Substring) -> [String] {
    name.chunked { isWord(String($0)) == isWord(String($1)) }.map(String.init)
  }

  private static func isWord(_ run: String) -> Bool {
    run.first.map { $0.isLetter || $0.isNumber } ?? false
  }
}
