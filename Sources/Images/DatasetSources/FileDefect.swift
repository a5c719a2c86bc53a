/// The reason why one image or volume cannot be used, which says nothing about the others. Each can be left out.
package enum FileDefect: String, Codable, Sendable, CaseIterable {
  case missingFile
  case damagedFile

  /// The file may be intact, but has a format, shape or size that is not read.
  case unsupportedFile

  case invalidIntensities
  case invalidSpacing
  case missingSlice
  case missingMask
  case damagedMask
  case unsupportedMask
  case invalidMaskValues
  case maskSize
  case maskPosition

  /// The file differs from the training files of a model in a way that cannot be undone.
  case mismatch

  /// The defect of an image whose mask is a file with this defect.
  package var inMask: FileDefect {
    switch self {
    case .missingFile: .missingMask
    case .damagedFile: .damagedMask
    case .unsupportedFile: .unsupportedMask
    case .invalidIntensities: .invalidMaskValues
    default: self
    }
  }

  /// A phrase that follows a number of images.
  var phrase: String {
    switch self {
    case .missingFile: "with a missing file"
    case .damagedFile: "with a damaged or unreadable file"
    case .unsupportedFile: "of an unsupported kind"
    case .invalidIntensities: "with intensities that are not finite"
    case .invalidSpacing: "with a spacing that cannot be resampled"
    case .missingSlice: "with a slice number that the file does not have"
    case .missingMask: "with a missing mask"
    case .damagedMask: "with a damaged or unreadable mask"
    case .unsupportedMask: "with a mask of an unsupported kind"
    case .invalidMaskValues: "with invalid mask values"
    case .maskSize: "with a mask of another size than the image"
    case .maskPosition: "with a mask at another place than the image"
    case .mismatch: "with a file unlike the training files"
    }
  }

  /// The fix, as a clause.
  var remedy: String {
    switch self {
    case .missingFile: "restore the files, or correct their paths and links"
    case .damagedFile: "copy or export the files again, and check their permissions"
    case .unsupportedFile: "convert the files; `heatsweep check --help` lists the formats"
    case .invalidIntensities: "replace NaN and infinite values"
    case .invalidSpacing: "correct the spacing in the files, or change `spacing`"
    case .missingSlice: "correct `slice`, which counts the slices of a volume from 0"
    case .missingMask: "add the masks, or correct their paths and links"
    case .damagedMask: "copy or export the masks again, and check their permissions"
    case .unsupportedMask: "save each mask as a file of the same kind as its image"
    case .invalidMaskValues: "save the masks with integers from 0 to 255"
    case .maskSize: "check that each mask belongs to its image, and save it with the image's size"
    case .maskPosition: "check that each mask belongs to its image, and save it with the image's position"
    case .mismatch: "export the files as the training files were, or add --allow-mismatch"
    }
  }
}
