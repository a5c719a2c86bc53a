import Foundation
import Randomness

/// Returns the sum of random sine waves at each pixel of a square. It is in this module, which is optimized.
/// - Parameter maxFrequency: in radians per pixel, along each axis.
package func waves(seed: UInt64, count: Int, maxFrequency: Double, side: Int) -> [Double] {
  var random = RandomGenerator(seed: seed)
  let waves = (0..<count).map { _ in
    (rows: random.uniform() * maxFrequency, columns: random.uniform() * maxFrequency, phase: random.uniform() * 6)
  }
  return (0..<side * side).map { pixel in
    waves.reduce(0) { $0 + sin($1.rows * Double(pixel / side) + $1.columns * Double(pixel % side) + $1.phase) }
  }
}
