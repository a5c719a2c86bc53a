import Foundation
import Randomness

/// Returns the sum of random sine waves at each pixel of a square. It is in this module, which is optimized.
/// - Parameter maxFrequency: in radians per pixel, along each axis.
package func waves(seed: UInt64, count: Int, maxFrequency: Double, side: Int) -> [Double] {
  var random = RandomGenerator(seed: seed)
  let waves = (0..<count).map { _ in
    (rows: random.uniform() * maxFrequency, columns: random.uniform() * maxFrequency, phase: random.uniform() * 6)
  }
  var pixels = [Double](repeating: 0, count: side * side)
  for wave in waves {
    // By the formula for the sine of a sum, a wave needs sines only per row and per column.
    let columns = (0..<side).map { (sin: sin(wave.columns * Double($0)), cos: cos(wave.columns * Double($0))) }
    for row in 0..<side {
      let angle = wave.rows * Double(row) + wave.phase
      let (sine, cosine) = (sin(angle), cos(angle))
      for column in 0..<side {
        pixels[row * side + column] += sine * columns[column].cos + cosine * columns[column].sin
      }
    }
  }
  return pixels
}
