/// The words that precede the ID of a patient, or of another unit that groups images, as in `patient07` and `video_3`.
package enum PatientWords {
  static let patientKeywords: Set = [
    "patient", "pat", "pt", "subject", "subj", "sub", "person", "participant", "donor", "volunteer", "case",
  ]

  package static let all = patientKeywords.union([
    "animal", "mouse", "rat", "specimen", "biopsy", "study", "session", "video", "vid", "clip", "movie", "series",
    "sequence", "seq", "slide", "track",
  ])

  /// The words that precede the number of a slice.
  package static let slices = ["slice", "slc", "frame", "z"]

  package static let sites = ["site", "center", "centre", "hospital", "institution", "clinic"]

  /// Returns the last word before the first number in a text, in lower case: `case` for `CT_Case_07`.
  package static func wordBeforeNumber(in text: some StringProtocol) -> String {
    guard text.contains(where: \.isNumber) else { return "" }
    return text.prefix { !$0.isNumber }.split { !$0.isLetter }.last?.lowercased() ?? ""
  }

  /// Whether the first number in a text follows a word in `all`.
  static func hasKeywordBeforeNumber(_ text: some StringProtocol) -> Bool {
    all.contains(wordBeforeNumber(in: text))
  }

  /// Whether a folder has the name of a patient, such as `patient07`, `p07` or `007`, rather than the name of a class.
  static func isPatient(folder: some StringProtocol) -> Bool {
    let number = folder.drop { !$0.isNumber }
    let isNumbered = folder.count - number.count <= 2 && number.count > 1 && number.allSatisfy(\.isNumber)
    return isNumbered || hasKeywordBeforeNumber(folder)
  }
}
