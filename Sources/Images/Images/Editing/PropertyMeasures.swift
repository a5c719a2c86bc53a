import Foundation

/// The raw measures of an image's editable properties. Black pixels, such as padding or air, do not count. Large images
/// are sampled, so that the time is bounded.
package struct PropertyMeasures: Sendable {
  /// Red, green and blue as logarithms with the sum 0, and then the other properties in their order; NaN if undefined.
  let values: SIMD8<Double>

  /// The matrix of the discrete cosine transform, with one vector of frequencies per position.
  private static let cosines = (0..<8).map { (position: Int) -> SIMD8<Float> in
    let angle = Float(2 * position + 1) * Float.pi / 16
    return SIMD8([Float(0.125).squareRoot()] + (1..<8).map { (frequency: Int) in cos(angle * Float(frequency)) / 2 })
  }

  /// The band of each sum of a block's two frequencies, from coarse to fine, and the number of coefficients per band.
  private static let bands = (ofSum: [0, 0, 0, 1, 1, 1, 2, 2, 2, 2, 3, 3, 3, 3, 3], sizes: SIMD4<Float>(5, 15, 28, 15))

  /// - Parameter pixels: height x width x channels, from -1 to 1.
  package init(_ pixels: [Float], format: ImageFormat) {
    func color(_ pixel: Int) -> SIMD3<Float> {
      guard format.channels == 3 else { return SIMD3(repeating: (pixels[pixel] + 1) / 2) }
      return (SIMD3(pixels[3 * pixel], pixels[3 * pixel + 1], pixels[3 * pixel + 2]) + 1) / 2
    }
    func luma(_ color: SIMD3<Float>) -> Float { 0.299 * color.x + 0.587 * color.y + 0.114 * color.z }
    /// Returns evenly spaced multiples of `unit` below `end`.
    func starts(below end: Int, unit: Int, maxCount: Int) -> StrideTo<Int> {
      stride(from: 0, to: end, by: unit * (max(end - 1, 0) / (unit * maxCount) + 1))
    }

    let colors = starts(below: format.height, unit: 1, maxCount: 112).flatMap { row in
      starts(below: format.width, unit: 1, maxCount: 112).map { color(row * format.width + $0) }
    }
    let black = colors.reduce(0) { max($0, luma($1)) } / 32
    let shown = colors.filter { luma($0) > black }
    let mean = shown.reduce(.zero) { $0 + SIMD3<Double>($1) } / Double(shown.count)
    let brightness = luma(SIMD3<Float>(mean))
    let variance = shown.reduce(0) { $0 + pow(Double(luma($1) - brightness), 2) } / Double(shown.count)
    let logs = SIMD3((0..<3).map { log(mean[$0] + 1 / 255) })
    let tint = logs - logs.x - (logs - logs.x).sum() / 3

    /// Returns the root mean square in each band of a block of 8 x 8 pixels; `nil` if one of them is black.
    func amplitudes(top: Int, left: Int) -> SIMD4<Float>? {
      withUnsafeTemporaryAllocation(of: SIMD8<Float>.self, capacity: 8) { spectrum in
        spectrum.initialize(repeating: .zero)
        let (cosines, bands) = (Self.cosines, Self.bands)
        for row in 0..<8 {
          var line = SIMD8<Float>.zero
          for column in 0..<8 {
            let level = luma(color((top + row) * format.width + left + column))
            guard level > black else { return nil }
            line += level * cosines[column]
          }
          for frequency in 0..<8 { spectrum[frequency] += cosines[row][frequency] * line }
        }
        spectrum[0][0] = 0
        var squares = SIMD4<Float>.zero
        for row in 0..<8 {
          for column in 0..<8 { squares[bands.ofSum[row + column]] += spectrum[row][column] * spectrum[row][column] }
        }
        // A quarter of a gray level keeps the logarithms of flat blocks finite.
        return (squares / bands.sizes + 1e-6).squareRoot()
      }
    }

    var (aligned, shifted, noise, count) = (0.0, 0.0, 0.0, 0.0)
    var power = SIMD4<Double>.zero
    for top in starts(below: format.height - 11, unit: 8, maxCount: 28) {
      for left in starts(below: format.width - 11, unit: 8, maxCount: 28) {
        guard let first = amplitudes(top: top, left: left), let second = amplitudes(top: top + 4, left: left + 4)
        else { continue }
        // JPEG empties the fine bands of its own blocks, but less so those of blocks between them.
        aligned += Double(first[2])
        shifted += Double(second[2])
        power += SIMD4<Double>(first * first + second * second)
        // The geometric mean follows the smooth blocks, in which noise is the only fine detail.
        noise += log(Double(first[3] + second[3]) / 2)
        count += 1
      }
    }
    // White noise has the same power in all bands, and so does not count as sharpness.
    let signal = pointwiseMax(power - power[3], power / 16)
    values = SIMD8(
      tint.x, tint.y, tint.z, Double(brightness), log(variance + 1e-6) / 2, log(signal[1] / signal[0]) / 2,
      255 * exp(noise / count), log(shifted / aligned))
  }

  /// Returns a weighted sum of the measures; NaN if one with a weight is undefined.
  func sum(weights: SIMD8<Double>) -> Double {
    (weights * values).replacing(with: 0, where: weights .== 0).sum()
  }
}
