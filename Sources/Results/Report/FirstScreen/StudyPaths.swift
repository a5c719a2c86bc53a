import Files

/// The paths that suggested commands name. A path that is `nil` is left as a placeholder.
package struct StudyPaths: Sendable {
  private let directory: String?
  private let studyFile: String?

  package init(directory: String? = nil, studyFile: String? = nil) {
    self.directory = directory
    self.studyFile = studyFile
  }

  /// Returns a command with the paths in place of `DIRECTORY`, `NEW_DIRECTORY` and `STUDY`.
  func filling(_ command: String) -> String {
    let other = directory.flatMap { $0.hasSuffix(".") ? nil : "\($0)-2" }
    let paths = ["DIRECTORY": directory, "NEW_DIRECTORY": other, "STUDY": studyFile].compactMapValues { $0?.shellWord }
    return Self.replacingWords(of: command) { paths[$0] }
  }

  /// Returns the user's shell words with quotation marks around those that are spelled like a placeholder.
  package static func literal(_ words: String) -> String {
    replacingWords(of: words) {
      ["DIRECTORY", "NEW_DIRECTORY", "STUDY", "FOLDER", "IMAGES"].contains($0) ? "'\($0)'" : nil
    }
  }

  /// Replaces whole words as a shell sees them, and so nothing in quotation marks.
  private static func replacingWords(of command: String, by replacement: (String) -> String?) -> String {
    command.replacing(/(?:'[^']*'|\\.|[^ '\\])+/.matchingSemantics(.unicodeScalar)) {
      replacement(String($0.output)) ?? String($0.output)
    }
  }
}
