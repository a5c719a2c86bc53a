import Images

/// Gives objects the color, contrast and sharpness of others, so that these properties do not reveal the class.
package struct PropertyExchange {
  let height: Int
  let width: Int
  let channels: Int

  package init(height: Int, width: Int, channels: Int) {
    self.height = height
    self.width = width
    self.channels = channels
  }

  /// Noise would become visible in images that have hardly any details of a size.
  private static let gains: (min: Float, max: Float) = (0.25, 4)

  /// Changes the pixels outside of `region`, or all if there are none.
  /// - Parameter pixels: height x width x channels, from -1 to 1.
  package func transfer(_ properties: [SIMD4<Float>], to pixels: inout [Float], region: [Bool]) {
    let (details, own) = details(of: (pixels, region))
    var colors = [SIMD4<Float>](repeating: properties[details.count], count: region.count)
    for (size, details) in details.enumerated() {
      let gain = (properties[size] / (own[size] + 1e-6))
        .clamped(lowerBound: SIMD4(repeating: Self.gains.min), upperBound: SIMD4(repeating: Self.gains.max))
      for pixel in colors.indices {
        colors[pixel] += gain * details[pixel]
      }
    }
    let changesAll = !region.contains(false)
    for pixel in region.indices where changesAll || !region[pixel] {
      for channel in 0..<channels {
        pixels[pixel * channels + channel] = min(max(colors[pixel][channel], -1), 1)
      }
    }
  }

  /// Divides an image into details of four sizes, since images differ in sharpness at each of them. Their contrasts and
  /// the mean color are the properties to transfer. The pixels in `region` do not count, unless there are no others.
  package func details(
    of image: (pixels: [Float], region: [Bool])
  ) -> (details: [[SIMD4<Float>]], properties: [SIMD4<Float>]) {
    let countsAll = !image.region.contains(false)
    // The last element is 1 for pixels that count. All others are 0.
    var rest = image.region.indices.map { pixel in
      var color = SIMD4<Float>.zero
      guard countsAll || !image.region[pixel] else { return color }
      for channel in 0..<channels {
        color[channel] = image.pixels[pixel * channels + channel]
      }
      color.w = 1
      return color
    }
    let count = rest.reduce(0) { $0 + $1.w }
    var details: [[SIMD4<Float>]] = []
    var properties: [SIMD4<Float>] = []
    for radius in [1, 2, 4, nil] {
      // Finally the sum of all pixels, whose last element is their number.
      var coarse =
        radius.map { boxMean(rest, rows: height, columns: width, radius: $0) }
        ?? [SIMD4<Float>](repeating: rest.reduce(.zero, +), count: rest.count)
      var squares = SIMD4<Float>.zero
      for pixel in rest.indices {
        coarse[pixel] *= rest[pixel].w > 0 ? 1 / coarse[pixel].w : 0
        rest[pixel] -= coarse[pixel]
        squares += rest[pixel] * rest[pixel]
      }
      details.append(rest)
      properties.append((squares / count).squareRoot())
      rest = coarse
    }
    return (details, properties + [rest.first { $0.w > 0 } ?? .zero])
  }
}
