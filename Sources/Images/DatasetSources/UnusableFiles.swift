import Documents
import Foundation
import Images

/// An image, a volume or a listed slice that cannot be used.
package struct UnusableFile: Codable, Sendable, Equatable {
  /// The name of the image; see `ManifestEntry.name`.
  package let name: String

  package let defect: FileDefect

  /// The location and the problem, in one line.
  package let message: String

  /// Records an error that is the fault of one image. This is the only place that decides which errors are.
  /// - Throws: the error, unless it is a `DatasetError` with a `defect`.
  package init(_ name: String, _ error: any Error) throws {
    guard let known = error as? DatasetError, let defect = known.defect else { throw error }
    self.name = DocumentField.sanitized(name.unicodeScalars)
    self.defect = defect
    message = "\(known.location): \(known.problem)"
  }

  /// The message, with the name in front if it has only the line of a table.
  var line: String { message.contains(name) ? message : "\(name): \(message)" }
}

/// All images of a dataset, or of a list of new images, that cannot be used. Every command collects them while it reads
/// all files, and then calls `check`, which throws this value or lets the command continue without them.
package struct UnusableFiles: Error, Codable, Sendable, Equatable {
  /// The number of images per defect that `summary` names.
  private static let maxExamples = 3

  /// The images, in the order in which they were found.
  package private(set) var files: [UnusableFile]

  /// The number of the other images, with a volume counted once unless its slices are listed.
  package private(set) var usableCount: Int

  package init(_ files: [UnusableFile] = [], usableCount: Int = 0) {
    self.files = files
    self.usableCount = usableCount
  }

  package mutating func append(_ other: UnusableFiles) {
    files += other.files
    usableCount += other.usableCount
  }

  /// Returns whether a command has to fail, given the option `--skip-damaged`.
  package func areFatal(skipping: Bool) -> Bool {
    !files.isEmpty && (!skipping || usableCount == 0)
  }

  /// - Throws: this value if there are unusable images, unless they may be left out and others remain.
  package func check(skipping: Bool) throws {
    if areFatal(skipping: skipping) { throw self }
  }

  /// A sentence that counts the images that were left out by their defect; `nil` if there are none.
  package var summary: String? {
    guard !files.isEmpty else { return nil }
    let counts = groups.map { defect, files in
      let names = files.map(\.name).uniqued()
      let others = names.count > Self.maxExamples ? ["\(names.count - Self.maxExamples) more"] : []
      return "\(files.count) \(defect.phrase) (\((Array(names.prefix(Self.maxExamples)) + others).list("and")))"
    }
    return "Left out \(fraction) that cannot be used: \(counts.joined(separator: "; "))."
  }

  /// A line for each image with its problem, ordered by defect. Slices with the same problem share one.
  package var lines: [String] { groups.flatMap(\.files).map(\.line).uniqued() }

  /// The summary followed by all lines, for the terminal; `nil` if no image was left out.
  package var listing: String? {
    summary.map { ([$0] + lines.map { "  \($0)" }).joined(separator: "\n") }
  }

  private var fraction: String { "\(files.count) of \((files.count + usableCount).counted("image"))" }

  private var groups: [(defect: FileDefect, files: [UnusableFile])] {
    let byDefect = Dictionary(grouping: files, by: \.defect)
    return FileDefect.allCases.compactMap { defect in byDefect[defect].map { (defect, $0) } }
  }
}

extension UnusableFiles: CustomStringConvertible, LocalizedError {
  /// The error: the images, and then their numbers and remedies, which thus stay visible below a long list.
  package var description: String {
    if usableCount == 0, files.count == 1 { return files[0].line }
    let remedies = groups.map { "\($0.files.count) \($0.defect.phrase): \($0.defect.remedy)." }
    guard usableCount > 0 else {
      // A list of all images would tell nothing.
      let examples = groups.map { "  \($0.files[0].line)" }
      return (["none of the \(files.count) images can be used, such as:"] + examples + remedies).joined(separator: "\n")
    }
    let option = "To leave \(files.count == 1 ? "this image" : "these images") out, add --skip-damaged"
    return (["\(fraction) cannot be used:"] + lines.map { "  \($0)" } + remedies + [option]).joined(separator: "\n")
  }

  package var errorDescription: String? { description }
}
