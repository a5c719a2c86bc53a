import Foundation

extension Process {
  /// Starts the process with its standard output and its standard error in new files.
  ///
  /// This process closes the files at once. Foundation never releases a `Process` that has run, so they would otherwise
  /// stay open until all tests have ended.
  ///
  /// - Parameter errors: `nil` to write errors into `output` as well.
  package func run(output: URL, errors: URL? = nil) throws {
    func create(_ url: URL) throws -> FileHandle {
      try Data().write(to: url)
      return try FileHandle(forWritingTo: url)
    }

    let outputFile = try create(output)
    defer { try? outputFile.close() }
    let errorFile = try errors.map(create)
    defer { try? errorFile?.close() }
    standardOutput = outputFile
    standardError = errorFile ?? outputFile
    try run()
  }
}
