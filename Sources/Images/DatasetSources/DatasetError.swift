import Documents
import Foundation
import Images

/// A problem with the files of a dataset, printed as `LOCATION: PROBLEM` and the lines of `details`.
package struct DatasetError: Error, Hashable, Sendable, CustomStringConvertible, LocalizedError {
  /// The file, and the line or entry in it.
  package let location: String

  package let problem: String

  /// The reason why one image cannot be used; `nil` if the problem concerns the whole dataset. If it is set,
  /// reading continues after the error, and the image is recorded as an `UnusableFile`.
  package private(set) var defect: FileDefect?

  /// Further lines, such as the values that the path patterns have matched.
  package private(set) var details: [String] = []

  package init(_ location: String, expected: String, found: String) {
    self.init(location, "expected \(expected), found \(found)")
  }

  package init(_ location: String, _ problem: String) {
    self.location = DocumentField.sanitized(location.unicodeScalars)
    self.problem = DocumentField.sanitized(problem.unicodeScalars)
  }

  /// Wraps an error that occurred while the file at `location` was read.
  package init(_ location: String, reading error: any Error) {
    switch error {
    case let error as DatasetError: self = error
    case let error as DocumentError:
      self.init(error.line.map { "\(error.file) line \($0)" } ?? error.file, error.problem)
    case let error as CSVError: self.init(error.location, expected: error.expected, found: error.found)
    case let error as ImageFileError: self.init(location, imageError: error)
    default: self.init(location, "\(error)")
    }
  }

  private init(_ location: String, imageError error: ImageFileError) {
    // The decoders recognize formats by their contents, and report unknown formats as damaged files.
    let name = URL(filePath: error.file).lastPathComponent
    if error.cause == .damaged, let problem = ImageFileName.unsupportedFormatMessage(name) {
      self = DatasetError(location, problem).caused(by: .unsupportedFile)
      return
    }
    // The path of the file is not repeated if the location already begins with it.
    self.init(location, location.hasPrefix(error.file) ? error.reason : "\(error)")
    defect =
      switch error.cause {
      case .missing: .missingFile
      case .damaged: .damagedFile
      case .unsupported: .unsupportedFile
      case .decoder: nil
      }
  }

  /// Returns the error with `defect` set, which marks it as affecting only one image, so that the image can be skipped.
  package func caused(by defect: FileDefect) -> DatasetError {
    var error = self
    error.defect = defect
    return error
  }

  package func adding(details lines: [String]) -> DatasetError {
    var error = self
    error.details += lines.map { DocumentField.sanitized($0.unicodeScalars) }
    return error
  }

  package var description: String { (["\(location.safeForLine): \(problem)"] + details).joined(separator: "\n") }

  package var errorDescription: String? { description }
}

/// Runs `body` and converts its errors to a `DatasetError`, at `location` unless they have their own.
package func withErrorLocation<Value>(_ location: String, _ body: () throws -> Value) throws -> Value {
  do {
    return try body()
  } catch {
    throw DatasetError(location, reading: error)
  }
}
