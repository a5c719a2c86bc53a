import Foundation
import Randomness

/// A random flip, rotation and shift, applied by looking up the source position of each pixel.
package struct GeometricTransform {
  package let height: Int
  package let width: Int
  private let flipsColumns: Bool
  private let flipsRows: Bool
  private let shift: (rows: Double, columns: Double)
  private let cosine: Double
  private let sine: Double

  package init(_ augmentation: Augmentation, height: Int, width: Int, using generator: inout RandomGenerator) {
    self.height = height
    self.width = width
    // Five numbers are always drawn, so that one setting does not affect the randomness of another.
    let samples = (0..<5).map { _ in generator.uniform() }
    flipsColumns = augmentation.flips.contains(.horizontal) && samples[0] < 0.5
    flipsRows = augmentation.flips.contains(.vertical) && samples[1] < 0.5
    shift = (
      (2 * samples[2] - 1) * augmentation.shift * Double(height),
      (2 * samples[3] - 1) * augmentation.shift * Double(width)
    )
    let angle = (2 * samples[4] - 1) * augmentation.rotation * .pi / 180
    cosine = cos(angle)
    sine = sin(angle)
  }

  /// The position in the original image of a pixel of the transformed one. The center of the first pixel is (0, 0).
  private func sourcePosition(_ row: Int, _ column: Int) -> (row: Double, column: Double) {
    let centerRow = Double(height - 1) / 2
    let centerColumn = Double(width - 1) / 2
    let y = Double(row) - centerRow - shift.rows
    let x = Double(column) - centerColumn - shift.columns
    let rotatedY = cosine * y - sine * x
    let rotatedX = sine * y + cosine * x
    return (centerRow + (flipsRows ? -rotatedY : rotatedY), centerColumn + (flipsColumns ? -rotatedX : rotatedX))
  }

  /// `sourcePosition` as a 2 x 3 matrix for `Device.resample`.
  package var matrix: [Float] {
    let (width, height) = (Double(width), Double(height))
    let x: Double = flipsColumns ? -1 : 1
    let y: Double = flipsRows ? -1 : 1
    return [
      x * cosine, x * sine * height / width, -x * (sine * shift.rows + cosine * shift.columns) * 2 / width,
      -y * sine * width / height, y * cosine, -y * (cosine * shift.rows - sine * shift.columns) * 2 / height,
    ].map { Float($0) }
  }

  /// The transformed mask by nearest-neighbor interpolation; 0 beyond the edges.
  func transformedMask(_ mask: [UInt8]) -> [UInt8] {
    var transformed = [UInt8](repeating: 0, count: height * width)
    for row in 0..<height {
      for column in 0..<width {
        let position = sourcePosition(row, column)
        let y = Int(position.row.rounded())
        let x = Int(position.column.rounded())
        guard (0..<height).contains(y), (0..<width).contains(x) else { continue }
        transformed[row * width + column] = mask[y * width + x]
      }
    }
    return transformed
  }

  /// The transformed pixels by bilinear interpolation; black beyond the edges.
  func transformedIntensities(_ values: [Float], channels: Int) -> [Float] {
    var transformed = [Float](repeating: 0, count: values.count)
    for row in 0..<height {
      for column in 0..<width {
        let position = sourcePosition(row, column)
        let top = Int(position.row.rounded(.down))
        let left = Int(position.column.rounded(.down))
        let rowFraction = Float(position.row - Double(top))
        let columnFraction = Float(position.column - Double(left))
        for (y, weightY) in [(top, 1 - rowFraction), (top + 1, rowFraction)]
        where weightY > 0 && (0..<height).contains(y) {
          for (x, weightX) in [(left, 1 - columnFraction), (left + 1, columnFraction)]
          where weightX > 0 && (0..<width).contains(x) {
            for channel in 0..<channels {
              transformed[(row * width + column) * channels + channel] +=
                weightY * weightX * values[(y * width + x) * channels + channel]
            }
          }
        }
      }
    }
    return transformed
  }
}
