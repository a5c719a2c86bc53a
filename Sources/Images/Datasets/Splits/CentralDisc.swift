import DatasetSources
import Foundation

/// The largest disc in an image, which a rotation around the center keeps whole. Its radius is 1.
struct CentralDisc {
  /// A map from the direction `a` to `angle + a`, or to `angle - a` if it mirrors; in radians.
  struct Rotation {
    var angle: Float = 0
    var mirrors = false
  }

  private let gray: [Float]
  private let size: PixelSize

  /// The radius in columns and in rows, which differ if the image was stretched.
  private let radii: (x: Float, y: Float)

  /// - Parameter gray: the image, resized to at least 2 x 2 pixels.
  init(gray: [Float], size: PixelSize, of sample: Sample) {
    self.gray = gray
    self.size = size
    let ratio = Float(sample.file.stack.fullSize.aspectRatio)
    radii = (Float(size.columns) / 2 / max(ratio, 1), Float(size.rows) / 2 * min(ratio, 1))
  }

  /// The interpolated brightness at a position relative to the center.
  subscript(x: Float, y: Float) -> Float {
    func tap(_ offset: Float, count: Int) -> (first: Int, weight: Float) {
      let position = min(max(offset + Float(count - 1) / 2, 0), Float(count) - 1.001)
      return (Int(position), position - Float(Int(position)))
    }

    let column = tap(x * radii.x, count: size.columns)
    let row = tap(y * radii.y, count: size.rows)
    let start = row.first * size.columns + column.first
    let upper = gray[start] * (1 - column.weight) + gray[start + 1] * column.weight
    let lower = gray[start + size.columns] * (1 - column.weight) + gray[start + size.columns + 1] * column.weight
    return upper * (1 - row.weight) + lower * row.weight
  }

  /// Returns the largest square in the disc.
  func square(_ rotation: Rotation = Rotation()) -> Thumbnail {
    // Sampling more densely than the thumbnail avoids aliasing.
    let side = 2 * Thumbnail.side
    let offsets = (0..<side).map { (Float(2 * $0 + 1) / Float(side) - 1) / Float(2).squareRoot() }
    let cosine = cos(rotation.angle)
    let sine = sin(rotation.angle)
    let values = (rotation.mirrors ? offsets.reversed() : offsets).flatMap { y in
      offsets.map { x in self[x * cosine - y * sine, x * sine + y * cosine] }
    }
    return Thumbnail(gray: values, size: PixelSize(rows: side, columns: side))
  }
}
