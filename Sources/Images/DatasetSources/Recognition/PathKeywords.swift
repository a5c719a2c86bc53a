/// The words that tell what the following number in a path identifies, as in `patient07`, `video_3` and `slice12`.
package enum PathKeywords {
  static let patients: Set = [
    "patient", "pat", "pt", "subject", "subj", "sub", "person", "participant", "donor", "volunteer", "case",
  ]

  /// The words for persons and animals.
  static let individuals = patients.union(["animal", "mouse", "rat"])

  /// The words for patients and for other units whose images must stay in one split.
  package static let patientsAndGroups = individuals.union([
    "specimen", "biopsy", "study", "session", "video", "vid", "clip", "movie", "series", "sequence", "seq", "slide",
    "track",
  ])

  package static let slices = ["slice", "slc", "frame", "z"]

  package static let sites = ["site", "center", "centre", "hospital", "institution", "clinic"]

  /// Returns the last word before the first number in a text, in lower case: `case` for `CT_Case_07`. It may be empty.
  package static func wordBeforeNumber(in text: some StringProtocol) -> String {
    guard text.contains(where: \.isNumber) else { return "" }
    return text.prefix { !$0.isNumber }.split { !$0.isLetter }.last?.lowercased() ?? ""
  }

  /// Whether the first number in a text follows a word in `patientsAndGroups`.
  static func isNumberedSubject(_ text: some StringProtocol) -> Bool {
    patientsAndGroups.contains(wordBeforeNumber(in: text))
  }

  /// Whether a folder is named like a patient or a similar unit, not like a class: `patient07`, `p07`, `video_3`.
  static func isPatient(folder: some StringProtocol) -> Bool {
    String(folder).wholeMatch(of: /\D{0,2}\d{2,}/) != nil || isNumberedSubject(folder)
  }
}
