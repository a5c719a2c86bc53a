import DatasetSources
import Images

/// Moves the edges of a coarse map to the edges of an image. In each window, the map is replaced by the linear function
/// of the image's colors that is closest to it (He et al., Guided image filtering, 2013).
package struct GuidedFilter {
  /// The mean of the window around each pixel.
  private let mean: ([SIMD4<Float>]) -> [SIMD4<Float>]

  /// The color of each pixel, rows x columns: red, green, blue, and a 1 for the constant of the linear function.
  private let colors: [SIMD4<Float>]

  private let means: [SIMD4<Float>]

  /// The rows of the inverse of each window's covariance matrix.
  private let inverse: [(SIMD4<Float>, SIMD4<Float>, SIMD4<Float>)]

  /// - Parameters:
  ///   - pixels: rows x columns x `channels`, from -1 (black) to 1 (white).
  ///   - radius: the radius of the windows, in pixels.
  ///   - smoothing: the variance below which colors do not count as different.
  package init(_ pixels: [Float], channels: Int, size: PixelSize, radius: Int, smoothing: Float) {
    let mean: ([SIMD4<Float>]) -> [SIMD4<Float>] = {
      boxMean($0, rows: size.rows, columns: size.columns, radius: radius)
    }
    let colors = stride(from: 0, to: size.rows * size.columns * channels, by: channels).map { start in
      SIMD4(pixels[start], pixels[start + min(1, channels - 1)], pixels[start + min(2, channels - 1)], 2) / 2
    }
    let means = mean(colors)
    let products = (0..<3).map { channel in mean(colors.map { $0 * $0[channel] }) }
    inverse = means.indices.map { pixel in
      let mean = means[pixel]
      let x = products[0][pixel] - mean * mean.x
      let y = products[1][pixel] - mean * mean.y
      let a = x.x + smoothing
      let b = x.y
      let c = x.z
      let d = y.y + smoothing
      let e = y.z
      let f = products[2][pixel].z - mean.z * mean.z + smoothing
      // The cofactors of the symmetric matrix with the rows (a, b, c), (b, d, e) and (c, e, f).
      let first = SIMD4(d * f - e * e, c * e - b * f, b * e - c * d, 0)
      let second = SIMD4(first.y, a * f - c * c, b * c - a * e, 0)
      let third = SIMD4(first.z, second.z, a * d - b * b, 0)
      let scale = 1 / (a * first.x + b * first.y + c * first.z)
      return (first * scale, second * scale, third * scale)
    }
    self.mean = mean
    self.colors = colors
    self.means = means
  }

  /// - Parameter map: rows x columns.
  package func callAsFunction(_ map: [Float]) -> [Float] {
    let products = mean(zip(colors, map).map { $0 * $1 })
    // The linear function of each window.
    let functions = products.indices.map { pixel in
      let product = products[pixel]
      let mean = means[pixel]
      let inverse = inverse[pixel]
      let covariance = product - mean * product.w
      var function = inverse.0 * covariance.x + inverse.1 * covariance.y + inverse.2 * covariance.z
      function.w = product.w - (function * mean).sum()
      return function
    }
    return zip(mean(functions), colors).map { ($0 * $1).sum() }
  }
}
