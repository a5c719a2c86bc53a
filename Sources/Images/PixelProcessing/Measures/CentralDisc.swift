import DatasetSources
import Foundation

/// A disc around the center of an image, which a rotation keeps whole. Its radius is 1.
struct CentralDisc {
  /// A map from the direction `a` to `angle + a`, or to `angle - a` if it mirrors; in radians.
  struct Rotation {
    var angle: Float = 0
    var mirrors = false
  }

  private let image: GrayImage

  /// The radius in columns and in rows, which differ if the image was stretched.
  private let radii: (x: Float, y: Float)

  /// - Parameters:
  ///   - image: at least 2 x 2 pixels.
  ///   - scale: the size of the disc relative to the largest one.
  init(_ image: GrayImage, scale: Float) {
    self.image = image
    let ratio = Float(image.aspectRatio)
    radii = (scale * image.counts.x / 2 / max(ratio, 1), scale * image.counts.y / 2 * min(ratio, 1))
  }

  /// The difference from the color of the padding, in 256 gray levels, that the ringing of JPEG rarely exceeds.
  private static let paddingTolerance: Float = 32

  /// The radius of the largest disc within the padding, which has the color of the first pixel; `nil` if there is none.
  /// Programs pad images to make them square, or to keep their corners in a rotation.
  var radiusWithoutPadding: Float? {
    let (gray, size) = (image.pixels, image.size)
    var outline: [(x: Float, y: Float)] = []
    var reachesEdge = false
    for row in 0..<size.rows {
      let isContent = { (column: Int) in abs(gray[row * size.columns + column] - gray[0]) > Self.paddingTolerance }
      let columns = 0..<size.columns
      guard let first = columns.first(where: isContent), let last = columns.last(where: isContent) else { continue }
      for column in [first, last] {
        let x = Float(column) - Float(size.columns - 1) / 2
        let y = Float(row) - Float(size.rows - 1) / 2
        reachesEdge = reachesEdge || abs(x) > 0.47 * Float(size.columns) || abs(y) > 0.47 * Float(size.rows)
        outline.append((x / radii.x, y / radii.y))
      }
    }
    // Otherwise, this is an object on a plain background.
    guard reachesEdge else { return nil }
    let extents = (0..<180).map { degrees in
      let direction = (x: cos(Float(degrees) * .pi / 180), y: sin(Float(degrees) * .pi / 180))
      return outline.reduce(0) { max($0, abs($1.x * direction.x + $1.y * direction.y)) }
    }
    // A smaller disc has too few details, and a larger one hardly differs from that of the whole image.
    return extents.min().flatMap { (0.3..<0.97).contains($0) ? $0 : nil }
  }

  /// The interpolated brightness at a position relative to the center.
  subscript(x: Float, y: Float) -> Float { image[SIMD2(x * radii.x, y * radii.y) + (image.counts - 1) / 2] }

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
