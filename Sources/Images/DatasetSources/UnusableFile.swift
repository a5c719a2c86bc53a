import Documents

/// An image, a volume or a single slice of a volume that cannot be used.
package struct UnusableFile: Codable, Sendable, Equatable {
  /// The name of the image; see `ManifestEntry.name`.
  package let name: String

  package let defect: FileDefect

  /// The location and the problem, in one line.
  package let message: String

  /// Records an error that concerns only one image.
  /// - Throws: the error, unless it is a `DatasetError` with a `defect`.
  package init(_ name: String, _ error: any Error) throws {
    guard let known = error as? DatasetError, let defect = known.defect else { throw error }
    self.name = DocumentField.sanitized(name.unicodeScalars)
    self.defect = defect
    message = "\(known.location): \(known.problem)"
  }
}

/// The reason why one image or volume cannot be used. It does not affect other files, so the file can be skipped.
package enum FileDefect: String, Codable, Sendable, CaseIterable {
  case missingFile
  case damagedFile

  /// The file may be intact, but has a format, shape or size that is not supported.
  case unsupportedFile

  case invalidIntensities
  case invalidSpacing
  case missingSlice
  case missingMask
  case damagedMask
  case unsupportedMask
  case invalidMaskValues
  case maskSize
  /// The mask and its volume differ in their position or orientation in scanner coordinates.
  case maskPosition

  /// The file is incompatible with the files on which the model was trained.
  case mismatch

  /// The defect of an image whose mask is a file with this defect.
  package var forMask: FileDefect {
    switch self {
    case .missingFile: .missingMask
    case .damagedFile: .damagedMask
    case .unsupportedFile: .unsupportedMask
    case .invalidIntensities: .invalidMaskValues
    default: self
    }
  }
}
