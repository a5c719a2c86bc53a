import Foundation
import Randomness

/// A property of whole images that can be measured and changed.
package enum EditableProperty: String, CaseIterable, Codable, Sendable {
  case color, brightness, contrast, sharpness, noise, compression

  /// The amount of a slight but visible change, and the largest that leaves an image recognizable.
  var amounts: (typical: Double, max: Double) {
    switch self {
    case .color: (0.1, 1)
    case .brightness, .contrast: (0.3, 1.5)
    case .sharpness: (0.7, 16)
    case .noise: (5, 50)
    case .compression: (1.5, 19)
    }
  }

  /// Returns an image with another amount of the property. Black stays black.
  /// - Parameters:
  ///   - pixels: height x width x channels, from -1 to 1.
  ///   - amount: the logarithm of the gain for `color`, and of the curve's slope or exponent for `contrast` and
  ///     `brightness`; the variance of the blur in pixels for `sharpness`; the standard deviation of `noise` in 255ths;
  ///     `100 / quality - 1` for `compression`. The last two must not be negative.
  ///   - tint: the factor of `amount` in each channel, for `color`.
  func edit(
    _ pixels: [Float], format: ImageFormat, by amount: Double, tint: SIMD3<Double> = .zero,
    using random: inout RandomGenerator
  ) -> [Float] {
    let channels = format.channels
    let black = (pixels.reduce(-1, max) + 1) / 32 - 1
    var result = pixels
    switch self {
    case .color:
      for channel in 0..<channels {
        let gain = Float(exp(amount * tint[channel]))
        for index in stride(from: channel, to: pixels.count, by: channels) {
          result[index] = min((pixels[index] + 1) * gain - 1, 1)
        }
      }
    case .brightness:
      let exponent = Float(exp(-amount))
      result = pixels.map { 2 * pow(($0 + 1) / 2, exponent) - 1 }
    case .contrast:
      // Two power curves that meet at the mean keep black and white, and so clip nothing.
      let shown = pixels.filter { $0 > black }
      let mean = Float(shown.reduce(0) { $0 + Double($1) } / Double(max(shown.count, 1)))
      let exponent = Float(exp(amount))
      result = pixels.map { value in
        let end: Float = value < mean ? -1 : 1
        return value == mean ? value : end + (mean - end) * pow((value - end) / (mean - end), exponent)
      }
    case .noise:
      for pixel in 0..<format.pixelsPerImage {
        let change = Float(amount / 127.5 * random.normal())
        for index in pixel * channels..<(pixel + 1) * channels {
          // Clipping on one side only would change the brightness.
          let room = 1 - abs(pixels[index])
          result[index] += min(max(change, -room), room)
        }
      }
    case .sharpness, .compression:
      let filtered =
        self == .sharpness
        ? format.blurring(pixels, by: amount, using: &random) : format.compressing(pixels, to: 100 / (1 + amount))
      for start in stride(from: 0, to: pixels.count, by: channels)
      where max(pixels[start], pixels[start + channels / 2], pixels[start + channels - 1]) > black {
        for index in start..<start + channels { result[index] = min(max(filtered[index], -1), 1) }
      }
    }
    return result
  }
}

extension ImageFormat {
  /// Returns the nearest values that a dataset can store.
  func rounding(_ pixels: [Float]) -> [Float] {
    Intensities(normalized: pixels, bits: bits).normalized(in: pixels.indices)
  }

  /// Returns the pixels after a nearly Gaussian blur. A negative variance sharpens, by an unsharp mask with that blur.
  fileprivate func blurring(_ pixels: [Float], by variance: Double, using random: inout RandomGenerator) -> [Float] {
    // Three weights have at most the variance 1/2, unless they invert the finest details.
    let passCount = max(Int((2 * abs(variance)).rounded(.up)), 3)
    let weight = Float(abs(variance) / Double(2 * passCount))
    // Pillow rounds after each of its three passes, and SciPy does not. A network that follows one kind of blur
    // responds much less to the other.
    let roundsPasses = random.uniform() < 0.5
    var blurred = pixels
    for (step, length) in [(channels, width * channels), (width * channels, pixels.count)] {
      for _ in 0..<passCount {
        let source = blurred
        for start in stride(from: 0, to: source.count, by: length) {
          for index in start..<start + length {
            let before = source[index - step < start ? index : index - step]
            let after = source[index + step < start + length ? index + step : index]
            blurred[index] += weight * (before + after - 2 * source[index])
          }
        }
        if roundsPasses { blurred = rounding(blurred) }
      }
    }
    return variance < 0 ? zip(pixels, blurred).map { 2 * $0 - $1 } : blurred
  }

  /// Returns the pixels as they are read from a JPEG file, which has 8 bits.
  fileprivate func compressing(_ pixels: [Float], to quality: Double) -> [Float] {
    let samples = Intensities(normalized: pixels, bits: 8).bytes(in: pixels.indices)
    let file = JPEG.encode(samples, width: width, height: height, channels: channels, quality: Int(quality.rounded()))
    guard let file, let image = try? ImageDecoder.read(file, file: JPEG.name), image.values.count == pixels.count
    else { return pixels }
    return image.values.map { $0 / 127.5 - 1 }
  }
}
