/// The color, contrast and sharpness of an image or of a region in it: properties that depend on light and camera more
/// than on what the image shows. All values are in the unit of the pixels.
package struct Appearance: Sendable {
  package let channels: Int

  /// The mean of each channel.
  let meanColor: SIMD4<Float>

  /// The root mean square of each channel for details of four sizes, finest first.
  let detailContrasts: [SIMD4<Float>]

  /// The mean of each channel.
  package var color: [Double] { (0..<channels).map { Double(meanColor[$0]) } }

  package var brightness: Double { color.reduce(0, +) / Double(channels) }

  /// The contrast of each channel over details of all sizes, which is about its standard deviation.
  package var contrasts: [Double] {
    let squares = detailContrasts.reduce(SIMD4<Float>.zero) { $0 + $1 * $1 }
    return (0..<channels).map { Double(squares[$0]).squareRoot() }
  }

  /// The contrast between neighboring pixels, to which noise contributes most.
  package var finestContrast: Double { contrast(ofSize: 0) }

  /// The contrast of details that are two or three pixels wide.
  package var fineContrast: Double { contrast(ofSize: 1) }

  /// The fraction of the finest details in the variance of all fine ones: 0.1 if blurred, 0.9 for noise.
  package var sharpness: Double {
    let finest = finestContrast * finestContrast
    let total = finest + fineContrast * fineContrast
    return total > 0 ? finest / total : 0
  }

  private func contrast(ofSize size: Int) -> Double {
    (0..<channels).reduce(0) { $0 + Double(detailContrasts[size][$1]) } / Double(channels)
  }
}

/// An image as the sum of its mean color and of details of four sizes, like a Laplacian pyramid. Measures the image's
/// `Appearance`, and replaces it.
package struct ImageDetails {
  package let appearance: Appearance

  /// The details at each size, as one color per pixel.
  private let details: [[SIMD4<Float>]]

  private let isIncluded: [Bool]

  /// Noise would become visible in images that have hardly any details of a size.
  private static let gains: ClosedRange<Float> = 0.25...4

  /// - Parameters:
  ///   - pixels: height x width x channels, with 1 or 3 channels.
  ///   - ignored: whether each pixel is left out; `nil` for none. If all pixels are, none is.
  package init(_ pixels: [Float], width: Int, channels: Int, ignoring ignored: [Bool]? = nil) {
    let pixelCount = pixels.count / channels
    if let ignored, ignored.contains(false) {
      isIncluded = ignored.inverted
    } else {
      isIncluded = [Bool](repeating: true, count: pixelCount)
    }
    // The last element of a color is 1 for pixels that are included, so that sums also count them.
    var rest = [SIMD4<Float>](repeating: .zero, count: pixelCount)
    for pixel in rest.indices where isIncluded[pixel] {
      for channel in 0..<channels {
        rest[pixel][channel] = pixels[pixel * channels + channel]
      }
      rest[pixel].w = 1
    }
    let count = rest.reduce(0) { $0 + $1.w }
    var details: [[SIMD4<Float>]] = []
    var contrasts: [SIMD4<Float>] = []
    // The largest details are those up to the size of the image.
    for radius in [1, 2, 4, nil] {
      var coarse: [SIMD4<Float>]
      if let radius {
        coarse = boxMean(rest, rows: pixelCount / width, columns: width, radius: radius)
      } else {
        coarse = [SIMD4<Float>](repeating: rest.reduce(.zero, +), count: pixelCount)
      }
      var squares = SIMD4<Float>.zero
      for pixel in rest.indices {
        coarse[pixel] *= rest[pixel].w > 0 ? 1 / coarse[pixel].w : 0
        rest[pixel] -= coarse[pixel]
        squares += rest[pixel] * rest[pixel]
      }
      details.append(rest)
      contrasts.append((squares / count).squareRoot())
      rest = coarse
    }
    self.details = details
    appearance = Appearance(channels: channels, meanColor: rest.first { $0.w > 0 } ?? .zero, detailContrasts: contrasts)
  }

  /// Returns `Appearance.finestContrast` of a gray image, without the work for the larger details.
  package static func finestContrast(ofGray pixels: [Float], width: Int) -> Float {
    let means = boxMean(pixels.map(SIMD4.init(repeating:)), rows: pixels.count / width, columns: width, radius: 1)
    let squares = zip(pixels, means).reduce(0) { $0 + ($1.0 - $1.1.x) * ($1.0 - $1.1.x) }
    return (squares / Float(pixels.count)).squareRoot()
  }

  /// Draws the included pixels with another appearance.
  /// - Parameter pixels: height x width x channels, from -1 to 1.
  package func draw(with target: Appearance, into pixels: inout [Float]) {
    let channels = appearance.channels
    var colors = [SIMD4<Float>](repeating: target.meanColor, count: isIncluded.count)
    for (size, details) in details.enumerated() {
      let ratio = target.detailContrasts[size] / (appearance.detailContrasts[size] + 1e-6)
      let gain = ratio.clamped(
        lowerBound: SIMD4(repeating: Self.gains.lowerBound), upperBound: SIMD4(repeating: Self.gains.upperBound))
      for pixel in colors.indices {
        colors[pixel] += gain * details[pixel]
      }
    }
    for pixel in isIncluded.indices where isIncluded[pixel] {
      for channel in 0..<channels {
        pixels[pixel * channels + channel] = min(max(colors[pixel][channel], -1), 1)
      }
    }
  }
}
