import DatasetSources
import Images
import Statistics

/// A small gray image with a mean of 0 and a standard deviation of 1.
struct Thumbnail: Sendable {
  static let side = 64
  private(set) var pixels: [Float]
  private let side: Int

  /// The mean and the standard deviation of the gray levels, which `pixels` no longer have.
  private let mean: Float
  let deviation: Float

  init(gray: [Float], size: PixelSize) {
    let square = PixelSize(rows: Self.side, columns: Self.side)
    self.init(BilinearResize.resize(gray, from: size, channels: 1, to: square), side: Self.side)
  }

  private init(_ values: [Float], side: Int) {
    let mean = values.reduce(0, +) / Float(values.count)
    let variance = values.reduce(0) { $0 + ($1 - mean) * ($1 - mean) } / Float(values.count)
    deviation = max(variance.squareRoot(), 0.5)
    let scale = 1 / deviation
    pixels = values.map { ($0 - mean) * scale }
    self.mean = mean
    self.side = side
  }

  /// Whether all four corners are equally bright, as they are in a padded image.
  var hasEqualCorners: Bool {
    [side - 1, side * (side - 1), side * side - 1].allSatisfy { abs(pixels[$0] - pixels[0]) < 0.2 }
  }

  /// The mean brightness of 8 x 8 parts.
  private func parts(border: Int) -> [Float] {
    let size = PixelSize(rows: side - 2 * border, columns: side - 2 * border)
    let inner = pixels.cropped(rows: border..<side - border, columns: border..<side - border, width: side)
    return BilinearResize.resize(inner, from: size, channels: 1, to: PixelSize(rows: 8, columns: 8))
  }

  /// The mean gray levels of 8 x 8 parts, from 0 to 255.
  var levels: ImageDescriptors.Descriptor { ImageDescriptors.Descriptor(parts(border: 0)) * deviation + mean }

  /// The brightness of 8 x 8 parts, with a mean of 0 and a standard deviation of 1.
  func pattern(border: Int) -> ImageDescriptors.Descriptor {
    let parts = parts(border: border)
    let mean = parts.reduce(0, +) / 64
    let deviation = (parts.reduce(0) { $0 + ($1 - mean) * ($1 - mean) } / 64).squareRoot()
    return ImageDescriptors.Descriptor(parts.map { ($0 - mean) / max(deviation, 1e-3) })
  }

  func reoriented(_ reorientation: Reorientation) -> Thumbnail {
    var reoriented = self
    reoriented.pixels = reorientation.apply(to: pixels, rows: side, columns: side)
    return reoriented
  }

  private var halved: Thumbnail {
    let half = PixelSize(rows: side / 2, columns: side / 2)
    return Thumbnail(
      BilinearResize.resize(pixels, from: PixelSize(rows: side, columns: side), channels: 1, to: half), side: side / 2)
  }

  /// Returns whether the pixels correlate as those of a small JPEG file do with its original. Different
  /// images of one plain shape do so too, but each has a noise of its own, which is stronger than that of compression.
  func hasNearlyThePixels(of other: Thumbnail) -> Bool {
    let correlation = pixels.correlation(with: other.pixels)
    guard correlation >= 0.98 else { return false }
    let differenceInLevels = max(2 - 2 * correlation, 0).squareRoot() * deviation
    return differenceInLevels <= 2 || DetailMatch(pixels, other.pixels).map { $0.correlation >= 0.3 } != false
  }

  /// Aligns two images, and compares their details; `nil` if they are too different, or have too few details.
  func details(alignedWith other: Thumbnail) -> DetailMatch? {
    let small = halved
    let otherSmall = other.halved
    var alignment = Alignment()
    alignment.refine(small, to: otherSmall, steps: 8)
    // Most candidates are ruled out here, at a quarter of the cost.
    guard small.moved(by: alignment).correlation(with: otherSmall.pixels) > 0.7 else { return nil }
    alignment.shift = (alignment.shift.x * 2, alignment.shift.y * 2)
    alignment.refine(self, to: other, steps: 4)
    return DetailMatch(moved(by: alignment), other.pixels)
  }

  /// The image after scaling and shifting it.
  fileprivate func moved(by alignment: Alignment) -> [Float] {
    let center = Float(side - 1) / 2

    // The two pixels between which each pixel of the result lies, and the weight of the second one.
    func taps(_ scale: Float, _ shift: Float) -> [(first: Int, weight: Float)] {
      (0..<side).map { index in
        let position = min(max((Float(index) - center) * scale + shift + center, 0), Float(side) - 1.001)
        return (Int(position), position - Float(Int(position)))
      }
    }

    let columns = taps(alignment.scale.x, alignment.shift.x)
    let rows = taps(alignment.scale.y, alignment.shift.y)
    var result = [Float](repeating: 0, count: side * side)
    for (y, row) in rows.enumerated() {
      for (x, column) in columns.enumerated() {
        let start = row.first * side + column.first
        let upper = pixels[start] * (1 - column.weight) + pixels[start + 1] * column.weight
        let lower = pixels[start + side] * (1 - column.weight) + pixels[start + side + 1] * column.weight
        result[y * side + x] = upper * (1 - row.weight) + lower * row.weight
      }
    }
    return result
  }

  /// The scales and shifts by which one image matches another best, found by the algorithm of Lucas and Kanade.
  fileprivate struct Alignment {
    var scale: (x: Float, y: Float) = (1, 1)
    var shift: (x: Float, y: Float) = (0, 0)

    mutating func refine(_ image: Thumbnail, to target: Thumbnail, steps: Int) {
      let side = image.side
      let center = Float(side - 1) / 2
      for _ in 0..<steps {
        let moved = image.moved(by: self)
        // The normal equations of the linearized least squares problem.
        var matrix = [SIMD4<Float>](repeating: .zero, count: 4)
        var vector = SIMD4<Float>.zero
        for y in 1..<side - 1 {
          for x in 1..<side - 1 {
            let index = y * side + x
            let gradientX = (moved[index + 1] - moved[index - 1]) / 2 / scale.x
            let gradientY = (moved[index + side] - moved[index - side]) / 2 / scale.y
            let derivatives = SIMD4(
              gradientX * (Float(x) - center), gradientY * (Float(y) - center), gradientX, gradientY)
            for row in 0..<4 {
              matrix[row] += derivatives * derivatives[row]
            }
            vector += derivatives * (target.pixels[index] - moved[index])
          }
        }
        // Keeps the solution stable in images without details.
        for row in 0..<4 {
          matrix[row][row] += 0.001 * Float(side * side)
        }
        let coefficients: [Double] = matrix.flatMap { row in row.indices.map { Double(row[$0]) } }
        let constants: [Double] = vector.indices.map { Double(vector[$0]) }
        let change = solution(of: coefficients, constants).map { Float($0) }
        scale = (scale.x + change[0], scale.y + change[1])
        shift = (shift.x + change[2], shift.y + change[3])
        guard abs(scale.x - 1) < 0.35, abs(scale.y - 1) < 0.35, abs(shift.x) < 0.2 * Float(side),
          abs(shift.y) < 0.2 * Float(side)
        else {
          self = Alignment()
          return
        }
      }
    }
  }
}
