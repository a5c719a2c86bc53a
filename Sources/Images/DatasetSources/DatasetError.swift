import Documents
import Foundation
import Images

/// A problem with the files of a dataset, in one line: `LOCATION: PROBLEM`, which `details` may follow.
package struct DatasetError: Error, Hashable, Sendable, CustomStringConvertible, LocalizedError {
  /// The file, and the line or entry in it.
  package let location: String

  package let problem: String

  /// The reason why one image cannot be used; `nil` if the problem is not the fault of one image. With a defect,
  /// reading continues, and the image becomes one of the `UnusableFiles`.
  package private(set) var defect: FileDefect?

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
    case let error as ImageFileError: self.init(location, file: error)
    default: self.init(location, "\(error)")
    }
  }

  private init(_ location: String, file error: ImageFileError) {
    // The decoders recognize formats by their contents, and take the others for damage.
    let name = URL(filePath: error.file).lastPathComponent
    if error.cause == .damaged, let problem = ImageFileName.unsupportedFormatProblem(name) {
      self = DatasetError(location, problem).caused(by: .unsupportedFile)
      return
    }
    // Omits the file that the error names if the location already begins with it.
    self.init(location, location.hasPrefix(error.file) ? error.reason : "\(error)")
    defect =
      switch error.cause {
      case .missing: .missingFile
      case .damaged: .damagedFile
      case .unsupported: .unsupportedFile
      case .decoder: nil
      }
  }

  /// Returns the error as the fault of one image.
  package func caused(by defect: FileDefect) -> DatasetError {
    var error = self
    error.defect = defect
    return error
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
