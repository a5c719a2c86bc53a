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
    return command.split(separator: " ", omittingEmptySubsequences: false).map { paths[String($0)] ?? String($0) }
      .joined(separator: " ")
  }
}
