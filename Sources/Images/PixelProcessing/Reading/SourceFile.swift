import DatasetSources
import Foundation
import Images

/// The file of an image or volume, before preparation.
package final class SourceFile: Sendable {
  /// The description of the image's file, without pixels and masks.
  package let stack: PixelStack

  /// The size of the file's decoded pixels, in bytes.
  package let pixelBytes: Int

  package let minIntensity: Float
  package let maxIntensity: Float

  /// See `PixelStack.surveyedCenter`.
  package let center: (peak: Double, bulk: Bulk)?

  /// Whether the file has from 2 to `maxMaskValues` different values, as a mask does.
  package let hasFewValues: Bool

  package static let maxMaskValues = 8

  /// The intensity that the file's type defines as white; `nil` if there is none, or if the values do not fit it.
  package let whiteLevel: Double?

  /// The fraction of the pixels that are not gray.
  package let colorFraction: Double

  /// The measures of the image's noise (see `ImageProperties.noise`); empty for large images and for volumes.
  let noise: [Float]

  /// The extension in lower case; empty if the image is not in a file of its own.
  package let format: String

  let byteCount: Int

  /// Larger images are rarely enlarged, and measuring their noise would take long.
  private static let maxEnlargedSide = 512

  package init(_ pixels: PixelSource, _ stack: PixelStack, _ settings: DatasetSettings) {
    var emptyStack = stack
    emptyStack.slices = []
    emptyStack.masks = stack.masks.map { _ in [] }
    self.stack = emptyStack
    pixelBytes = stack.slices.reduce(0) { $0 + $1.count * MemoryLayout<Float>.size }
    (minIntensity, maxIntensity) = stack.intensityBounds
    center = stack.surveyedCenter(settings)
    hasFewValues = minIntensity < maxIntensity && stack.hasAtMost(values: Self.maxMaskValues)
    whiteLevel = stack.whiteLevel
    colorFraction = stack.colorFraction(span: maxIntensity - minIntensity)
    let canBeEnlarged =
      settings.maxResolution == nil && stack.fullSize.isAllowed && stack.fullSize.longerSide <= Self.maxEnlargedSide
      && stack.fullSize == stack.size
      && stack.bitDepth == .uint8 && !stack.isVolume
    if canBeEnlarged {
      let gray = Intensities.gray(stack.slices[0], channels: stack.channels)
      noise = ImageProperties.noise(gray, stack.size)
    } else {
      noise = []
    }
    guard case .image(let url) = pixels else {
      format = ""
      byteCount = 1
      return
    }
    format = url.pathExtension.lowercased().replacing("jpeg", with: "jpg")
    byteCount = max((try? url.resolvingSymlinksInPath().resourceValues(forKeys: [.fileSizeKey]))?.fileSize ?? 1, 1)
  }
}

extension PixelStack {
  /// The span of 14 bits. Detectors write their 10 to 14 bits into files of 16, and do not say so.
  private static let maxDetectorSpan = 16_383

  fileprivate func hasAtMost(values maxCount: Int) -> Bool {
    var values: [Float] = []
    for slice in slices {
      for value in slice where !values.contains(value) {
        guard values.count < maxCount else { return false }
        values.append(value)
      }
    }
    return true
  }

  fileprivate var whiteLevel: Double? {
    switch bitDepth {
    case .uint8: 255
    case .uint16: whiteLevelOf16Bits
    case .unknown: hasByteValues ? 255 : nil
    }
  }

  /// The span decides, and not the maximum, since signed values are stored with an offset. Black and white do not
  /// count, since padding and burned-in text have them at any depth.
  var whiteLevelOf16Bits: Double? {
    var isPresent = [Bool](repeating: false, count: 1 << 16)
    for slice in slices {
      for value in slice {
        isPresent[min(max(Int(value), 0), 65_535)] = true
      }
    }
    let values = (1..<65_535).filter { isPresent[$0] }
    // An image that was converted from 8 bits has only multiples of one of these factors, however faint it is.
    for factor in [257, 256] where values.allSatisfy({ $0.isMultiple(of: factor) }) {
      return Double(255 * factor)
    }
    return values[values.count - 1] - values[0] > Self.maxDetectorSpan ? 65_535 : nil
  }

  /// - Parameter span: the difference between the highest and the lowest intensity.
  fileprivate func colorFraction(span: Float) -> Double {
    guard channels == 3 else { return 0 }
    // Lossy compression and scanners tint gray pixels slightly.
    let tolerance = max(span / 32, bitDepth == .unknown ? 0 : 2)
    var count = 0
    for slice in slices {
      // Without checks and branches, the loop is vectorized.
      count += slice.withUnsafeBufferPointer { values in
        var count = 0
        for pixel in 0..<values.count / 3 {
          let red = values[3 &* pixel]
          let green = values[3 &* pixel &+ 1]
          let blue = values[3 &* pixel &+ 2]
          // Numbers without a sign have the order of their bits.
          let spread = max(abs(red - green).bitPattern, max(abs(green - blue).bitPattern, abs(blue - red).bitPattern))
          count &+= spread > tolerance.bitPattern ? 1 : 0
        }
        return count
      }
    }
    return Double(count) / Double(slices.count * size.rows * size.columns)
  }
}
