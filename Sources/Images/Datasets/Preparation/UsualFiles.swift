import DatasetSources
import PixelProcessing

/// The most frequent kind of a model's training files, for programs that get the pixels of a file without its header.
package struct UsualFiles {
  /// See `FileConversion`.
  package static let clearColorFraction = FileConversion.clearColorFraction

  /// See `Bulk`.
  package static let bulkMargin = Bulk.margin
  package static let markFactor = Bulk.markFactor

  package let bitDepth: BitDepth

  /// Whether values are rounded to the levels of an 8-bit image, whatever their type.
  package let holdBytes: Bool

  /// The intensities of black and white; `nil` if each file states its own window.
  package let scaling: IntensityScaling?

  package let areVolumes: Bool
  package let areGray: Bool
  package let haveSpacing: Bool

  /// The description of these files if the model was also trained on others; otherwise `nil`.
  package let distinction: String?
}

extension Preprocessing {
  package var usualFiles: UsualFiles {
    let profiles = fingerprint?.intensities ?? []
    let bitDepth = profiles.first?.kind.depth ?? .uint8
    var scaling: IntensityScaling? = settings.scaling(for: bitDepth)
    let usual = settings.rules?.usualValues
    if usual?.scale == .fractions, bitDepth == .uint8 { scaling = .range(low: 0, high: 1) }
    if let profile = profiles.first, profile.kind.scaling == .window {
      scaling = nil
      if profile.isCT, case .linear(let black, let white)? = profile.window {
        scaling = .range(low: black, high: white)
      }
    }
    return UsualFiles(
      bitDepth: usual?.bitDepth ?? bitDepth,
      holdBytes: usual != nil && bitDepth == .uint8 && settings.intensities ?? .full == .full, scaling: scaling,
      areVolumes: profiles.first?.areVolumes == true,
      areGray: fingerprint?.isGray == true, haveSpacing: fingerprint?.spacings != nil,
      distinction: profiles.count > 1 ? profiles[0].text : nil)
  }
}
