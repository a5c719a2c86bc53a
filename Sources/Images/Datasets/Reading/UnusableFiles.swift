import DatasetSources
import Documents
import Foundation
import Images

/// The images in a dataset, or in a list of new images, that cannot be used. Every command collects them while it reads
/// all files, and then calls `check`, which either throws this value as an error or lets the command continue without
/// them.
package struct UnusableFiles: Error, Codable, Sendable, Equatable {
  /// The number of images per defect that `summary` names.
  private static let maxExamples = 3

  /// The images, in the order in which they were found.
  package private(set) var files: [UnusableFile]

  /// The number of usable images. A volume counts once, unless its slices are listed individually.
  package private(set) var usableCount: Int

  package init(_ files: [UnusableFile] = [], usableCount: Int = 0) {
    self.files = files
    self.usableCount = usableCount
  }

  package mutating func append(_ other: UnusableFiles) {
    files += other.files
    usableCount += other.usableCount
  }

  /// Returns whether a command has to fail, given the option `--skip-damaged`. Intact files that are unlike the
  /// training files do not keep a model from classifying the others.
  package func areFatal(skipping: Bool) -> Bool {
    !files.isEmpty && (usableCount == 0 || (!skipping && files.contains { $0.defect != .mismatch }))
  }

  /// - Throws: this value if there are unusable images, unless they may be left out and enough others remain.
  package func check(skipping: Bool) throws {
    if areFatal(skipping: skipping) || (!skipping && files.count > usableCount) { throw self }
  }

  /// A sentence with the number of left-out images per kind of defect, or `nil` if no image was left out.
  package var summary: DatasetMessage? {
    guard !files.isEmpty else { return nil }
    let counts = groups.map { "\($0.files.count) \($0.defect.text.phrase)" }
    let named = zip(counts, groups).map { count, group in
      "\(count) (\(group.files.map(\.name).uniqued().shortList(maxCount: Self.maxExamples).safeForLine))"
    }
    let start = "Left out \(fraction) that cannot be used: "
    return DatasetMessage(
      "\(start)\(named.joined(separator: "; ")).", withoutNames: "\(start)\(counts.joined(separator: "; ")).")
  }

  /// One line per image with its problem, ordered by defect. Slices of a volume with the same problem share a line.
  package var lines: [String] { groups.flatMap(\.files).map(\.line).uniqued() }

  /// The summary followed by all lines, for the terminal; `nil` if no image was left out.
  package var listing: String? {
    summary.map { ([$0.text] + lines.map { "  \($0)" }).joined(separator: "\n") }
  }

  private var fraction: String { "\(files.count) of \((files.count + usableCount).counted("image"))" }

  private var groups: [(defect: FileDefect, files: [UnusableFile])] {
    let byDefect = Dictionary(grouping: files, by: \.defect)
    return FileDefect.allCases.compactMap { defect in byDefect[defect].map { (defect, $0) } }
  }
}

extension UnusableFiles: CustomStringConvertible, LocalizedError {
  /// The error message. It lists the images first and the counts and remedies last, so that the remedies stay visible
  /// below a long list.
  package var description: String {
    if usableCount == 0, files.count == 1 { return files[0].line }
    let remedies = groups.map { "\($0.files.count) \($0.defect.text.phrase): \($0.defect.text.remedy)." }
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

extension UnusableFile {
  /// The message, prefixed with the image's name unless the message already contains the name.
  fileprivate var line: String {
    [name, name.safeForLine].contains(where: message.contains) ? message : "\(name.safeForLine): \(message)"
  }
}

extension FileDefect {
  /// A phrase that follows a number of images, and the fix as a clause.
  fileprivate var text: (phrase: String, remedy: String) {
    switch self {
    case .missingFile: ("with a missing file", "restore the files, or correct their paths and links")
    case .damagedFile:
      ("with a damaged or unreadable file", "copy or export the files again, and check their permissions")
    case .unsupportedFile: ("of an unsupported kind", "convert the files; `heatsweep check --help` lists the formats")
    case .invalidIntensities: ("with intensities that are not finite", "replace NaN and infinite values")
    case .invalidSpacing:
      ("with a spacing that cannot be resampled", "correct the spacing in the files, or change `spacing`")
    case .missingSlice:
      ("with a slice number that the file does not have", "correct `slice`, which counts the slices of a volume from 0")
    case .missingMask: ("with a missing mask", "add the masks, or correct their paths and links")
    case .damagedMask:
      ("with a damaged or unreadable mask", "copy or export the masks again, and check their permissions")
    case .unsupportedMask:
      ("with a mask of an unsupported kind", "save each mask as a file of the same kind as its image")
    case .invalidMaskValues: ("with invalid mask values", "save the masks with integers from 0 to 255")
    case .maskSize:
      (
        "with a mask of another size than the image",
        "check that each mask belongs to its image, and save it with the image's size"
      )
    case .maskPosition:
      (
        "with a mask at another place than the image",
        "check that each mask belongs to its image, and save it with the image's position"
      )
    case .mismatch:
      (
        "with a file unlike the training files",
        """
        export the files as the training files were, or add --allow-mismatch; in a study file, give the item of \
        `external` the field `allow_mismatch: true`
        """
      )
    }
  }
}
