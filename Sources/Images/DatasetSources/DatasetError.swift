import Documents
import Foundation
import Images

/// A problem with the files of a dataset, in one line: `LOCATION: PROBLEM`, which `details` may follow.
package struct DatasetError: Error, Equatable, Sendable, CustomStringConvertible, LocalizedError {
  /// The file, and the line or entry in it.
  package let location: String

  package let problem: String

  /// The path of an image file that cannot be read. Reading then continues, so that an error can name all such files.
  package private(set) var damagedFile: String?

  /// Whether the problem is that the folders of a dataset do not define its classes.
  package private(set) var lacksClasses = false

  /// Further lines, such as how a folder was understood.
  package private(set) var details: [String] = []

  package init(_ location: String, expected: String, found: String) {
    self.init(location, "expected \(expected), found \(found)")
  }

  package init(_ location: String, _ problem: String) {
    self.location = DocumentField.sanitized(location.unicodeScalars)
    self.problem = DocumentField.sanitized(problem.unicodeScalars)
  }

  /// Wraps an error of reading a file; the location names the file.
  package init(_ location: String, reading error: any Error) {
    switch error {
    case let error as DatasetError: self = error
    case let error as DocumentError:
      self.init(error.line.map { "\(error.file) line \($0)" } ?? error.file, error.problem)
    case let error as CSVError: self.init(error.location, "expected \(error.expected), found \(error.found)")
    // Omits the file that the error names, since the location already begins with it.
    case let error as ImageFileError where location.hasPrefix(error.file): self.init(location, error.reason)
    default: self.init(location, "\(error)")
    }
    if let error = error as? ImageFileError, error.isDamaged {
      damagedFile = DocumentField.sanitized(error.file.unicodeScalars)
    }
  }

  var lackingClasses: DatasetError {
    var error = self
    error.lacksClasses = true
    return error
  }

  package func adding(details lines: [String]) -> DatasetError {
    var error = self
    error.details += lines.map { DocumentField.sanitized($0.unicodeScalars) }
    return error
  }

  package var description: String { (["\(location): \(problem)"] + details).joined(separator: "\n") }

  package var errorDescription: String? { description }
}

/// Runs `body` and adds the location to errors without a location.
package func withErrorLocation<Value>(_ location: String, _ body: () throws -> Value) throws -> Value {
  do {
    return try body()
  } catch {
    throw DatasetError(location, reading: error)
  }
}

/// Text from a file, truncated and on one line, for errors.
package func quoted(_ text: String) -> String {
  DocumentField.quoted(text)
}
