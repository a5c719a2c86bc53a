import Foundation

/// The Fourier coefficients of the brightness along rings around the center of an image, as a unit vector. Rotating or
/// mirroring the image changes only their phases.
struct RingSpectrum: Sendable {
  /// The correlation of the rings from which two images are compared in detail.
  static let minCorrelation: Float = 0.95

  /// The number of rings, and that of the frequencies from 1 on each.
  private static let count = 8

  /// The cosine and the sine of each whole degree.
  private static let directions = (0..<360).map { degrees -> (x: Float, y: Float) in
    let angle = Float(degrees) * Float.pi / 180
    return (cos(angle), sin(angle))
  }

  // The coefficients, rings x frequencies.
  private var real = [Float](repeating: 0, count: count * count)
  private var imaginary = [Float](repeating: 0, count: count * count)

  init(_ disc: CentralDisc) {
    let directions = Self.directions
    for ring in 0..<Self.count {
      let radius = Float(ring + 2) / Float(Self.count + 2)
      for degrees in stride(from: 0, to: 360, by: 3) {
        let value = disc[radius * directions[degrees].x, radius * directions[degrees].y]
        for frequency in 1...Self.count {
          // The weight keeps the lowest frequencies, which many images share, from deciding alone.
          let weighted = value * Float(frequency).squareRoot()
          let wave = directions[frequency * degrees % 360]
          real[ring * Self.count + frequency - 1] += weighted * wave.x
          imaginary[ring * Self.count + frequency - 1] += weighted * wave.y
        }
      }
    }
    // The rounding errors of a blank disc stay near 0.
    let length = max((real + imaginary).reduce(0) { $0 + $1 * $1 }.squareRoot(), 1)
    real = real.map { $0 / length }
    imaginary = imaginary.map { $0 / length }
  }

  /// A descriptor that no rotation changes. The product of two is at least the correlation after any rotation.
  var magnitudes: ImageDescriptors.Descriptor {
    ImageDescriptors.Descriptor(zip(real, imaginary).map { hypot($0, $1) })
  }

  /// Returns the rotation from the directions in another image to those in this one; `nil` if none fits.
  func rotation(to other: RingSpectrum) -> CentralDisc.Rotation? {
    let directions = Self.directions
    var best: CentralDisc.Rotation?
    var maxCorrelation = Self.minCorrelation
    for mirrors in [false, true] {
      var products = [(x: Float, y: Float)](repeating: (0, 0), count: Self.count)
      for index in real.indices {
        let otherImaginary = mirrors ? -other.imaginary[index] : other.imaginary[index]
        products[index % Self.count].x += real[index] * other.real[index] + imaginary[index] * otherImaginary
        products[index % Self.count].y += imaginary[index] * other.real[index] - real[index] * otherImaginary
      }
      for degrees in 0..<360 {
        var correlation: Float = 0
        for (index, product) in products.enumerated() {
          let wave = directions[(index + 1) * degrees % 360]
          correlation += product.x * wave.x + product.y * wave.y
        }
        guard correlation > maxCorrelation else { continue }
        maxCorrelation = correlation
        best = CentralDisc.Rotation(angle: Float(degrees) * .pi / 180, mirrors: mirrors)
      }
    }
    return best
  }
}
