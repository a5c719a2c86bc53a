import DatasetSources
import Images

/// Treats a file like most files of a dataset, so that its values count, and not the type in which they are stored.
extension PixelStack {
  /// The value above which a range of measurements is beyond what an 8-bit file could hold.
  private static let maxByteLikeValue = 1023.0

  /// The type of the file, in which a DICOM or NIfTI file of 8 bits is like any other.
  package var storedDepth: BitDepth { hasByteValues ? .uint8 : bitDepth }

  /// The values in the standard center.
  private var center: PixelStack { cropped(to: CenterBox.standard.pixels(in: PixelRectangle(size))) }

  /// The usual percentiles of the standard center, on which no mark in the border has an effect.
  private func centerBounds() -> (low: Double, high: Double) {
    bounds(.usualPercentiles, in: CenterBox.standard.pixels(in: PixelRectangle(size)))
  }

  /// Returns the maximum of the center and an estimate of its bulk; `nil` unless a range from a survey scales the file.
  package func surveyedCenter(_ settings: DatasetSettings) -> (peak: Double, bulk: Bulk)? {
    guard settings.intensities == nil, settings.rules?.edition != nil, bitDepth != .uint8,
      settings.rules?.usualValues?.commonScaling != nil, displayWindows(settings) == nil
    else { return nil }
    let center = center
    let sample = center.values(picking: max).map { $0.evenlySpacedSample(of: 4001) }
    return (Double(center.intensityBounds.highest), Bulk(sample))
  }

  /// Returns whether the center has only the 256 levels of an 8-bit image, on a scale from 0 to `white`.
  package func holdsBytes(white: Float) -> Bool {
    center.slicesWithoutPadding.joined().allSatisfy { value in
      let level = value * (255 / white)
      return value >= 0 && value <= white && abs(level - level.rounded()) < 1e-4
    }
  }

  /// Gives the stack the bit depth of the usual files. If these are images for display, it is converted to 8 bits,
  /// unless its white is unknown. Stated percentiles and ranges apply to any values.
  package mutating func adapt(to settings: DatasetSettings) {
    guard let usual = settings.rules?.usualValues, settings.intensities ?? .full == .full else { return }
    if usual.scale == .measurements {
      let white = if case .range(_, let high) = settings.scaling(for: usual.bitDepth) { high } else { 0.0 }
      bitDepth = storedDepth == .uint8 && white > Self.maxByteLikeValue ? .uint8 : usual.bitDepth
      return
    }
    guard bitDepth != .uint8, settings.intensities != nil || displayWindows(settings) == nil else { return }
    // Dim files of a wider type pass for 8-bit ones. A brighter file is still in their units.
    let isOfDimFiles = usual.scale == .bytes && usual.bitDepth != .uint8 && centerBounds().high < 4 * 255
    guard let white = isOfDimFiles && centerBounds().high > 255 ? 255 : white(among: usual) else {
      if settings.intensities == nil { bitDepth = .unknown }
      return
    }
    slices = slices.enumerated().map { index, values in
      let padding = padding(ofSlice: index)
      return values.map { value in
        padding?.contains(value) == true ? value : Float(min(max((Double(value) * 255 / white).rounded(), 0), 255))
      }
    }
    bitDepth = .uint8
  }

  /// Returns the value of white if the values are those of an image for display: 1, 255, or one of 16 bits.
  private func white(among usual: UsualValues) -> Double? {
    guard storedDepth != .uint8 else { return 255 }
    guard usual.scale != .ctWindows else { return bitDepth == .uint16 ? whiteLevelOf16Bits : nil }
    let (low, high) = centerBounds()
    // Interpolation overshoots a little.
    let tolerance = 1.0 / 16
    guard low >= -tolerance * high else { return nil }
    if usual.scale == .fractions, high <= 1 + tolerance { return 1 }
    // Among 8-bit files, one of only 0 and 1 in another type is black and white.
    if usual.bitDepth == .uint8, intensityBounds.highest == 1 { return 1 }
    let areIntegers = slices.joined().allSatisfy { $0 == $0.rounded() }
    if high > 255 * (1 + tolerance) {
      return areIntegers && intensityBounds.highest <= 65_535 ? whiteLevelOf16Bits : nil
    }
    // Small fractions that exceed 1 are standardized values, and no dark image.
    return areIntegers || high > 255 * tolerance ? 255 : high <= 1 + tolerance ? 1 : nil
  }
}
