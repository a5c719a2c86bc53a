import DatasetSources
import Images

/// The brightness of an image, from 0 to 255, in which copies are looked for.
struct GrayImage: Sendable {
  let pixels: [Float]
  let size: PixelSize

  /// The width divided by the height, before the image was stretched to its size.
  let aspectRatio: Double

  /// Half of the width and of the height, in the unit of positions. These count from the center, and the area is 1.
  var extent: SIMD2<Float> { SIMD2(Float(aspectRatio.squareRoot()), Float(1 / aspectRatio.squareRoot())) / 2 }

  /// The numbers of columns and of rows.
  var counts: SIMD2<Float> { SIMD2(Float(size.columns), Float(size.rows)) }

  /// Whether the image is mostly lines on a plain ground, as a plot is.
  var isDrawing: Bool {
    let grid = 8
    var (drawnCount, tonedCount) = (0, 0)
    for part in 0..<grid * grid {
      let (rows, columns) = (part / grid * size.rows, part % grid * size.columns)
      let values = pixels.cropped(
        rows: rows / grid..<(rows + size.rows) / grid, columns: columns / grid..<(columns + size.columns) / grid,
        width: size.columns)
      var counts = [Int](repeating: 0, count: 256)
      for value in values { counts[Int(value)] += 1 }
      guard let lowest = counts.firstIndex(where: { $0 > 0 }), let highest = counts.lastIndex(where: { $0 > 0 }),
        highest - lowest > 8
      else { continue }
      // Compression leaves some noise around the lines.
      let width = (highest - lowest) / 12 + 1
      let isDrawn = (lowest...highest).contains { 2 * counts[$0...].prefix(width).reduce(0, +) > values.count }
      if isDrawn { drawnCount += 1 } else { tonedCount += 1 }
    }
    return drawnCount > 2 * tonedCount
  }

  /// Returns the image with square pixels, of which there are about `side` x `side`.
  func resized(side: Float) -> GrayImage {
    let sides = (2 * side * extent).rounded(.toNearestOrEven)
    let reduced = PixelSize(rows: max(Int(sides.y), 2), columns: max(Int(sides.x), 2))
    return GrayImage(
      pixels: BilinearResize.resize(pixels, from: size, channels: 1, to: reduced), size: reduced,
      aspectRatio: aspectRatio)
  }

  /// The interpolated brightness at a column and a row.
  @inline(__always) subscript(point: SIMD2<Float>) -> Float {
    let x = min(max(point.x, 0), Float(size.columns) - 1.001)
    let y = min(max(point.y, 0), Float(size.rows) - 1.001)
    let (column, row) = (Int(x), Int(y))
    let (right, down) = (x - Float(column), y - Float(row))
    let start = row * size.columns + column
    let upper = pixels[start] * (1 - right) + pixels[start + 1] * right
    let lower = pixels[start + size.columns] * (1 - right) + pixels[start + size.columns + 1] * right
    return upper * (1 - down) + lower * down
  }

  /// Returns the part that a map makes of the square from -1 to 1.
  func square(at position: (SIMD2<Float>) -> SIMD2<Float>) -> Thumbnail {
    // Sampling more densely than the thumbnail avoids aliasing.
    let side = 2 * Thumbnail.side
    let (scale, center) = (counts / (2 * extent), (counts - 1) / 2)
    let values = (0..<side * side).map { pixel in
      self[
        position(SIMD2(Float(2 * (pixel % side) + 1), Float(2 * (pixel / side) + 1)) / Float(side) - 1) * scale + center
      ]
    }
    return Thumbnail(gray: values, size: PixelSize(rows: side, columns: side))
  }

  /// The image after averaging each pixel with its neighbors, with the weights 1, 2 and 1 along both axes.
  var blurred: GrayImage {
    var result = pixels
    for step in [1, size.columns] {
      let source = result
      for index in step..<source.count - step {
        result[index] = (source[index - step] + 2 * source[index] + source[index + step]) / 4
      }
    }
    return GrayImage(pixels: result, size: size, aspectRatio: aspectRatio)
  }
}

extension GrayImage {
  init(_ images: ImageDataset, _ index: Int) {
    let format = images.format
    let size = PixelSize(rows: format.height, columns: format.width)
    let gray = Intensities.gray(images.bytes(of: index).map(Float.init), channels: format.channels)
    self.init(pixels: gray, size: size, aspectRatio: size.aspectRatio)
  }

  init(_ sample: Sample, in pixels: StoredPixels) {
    self.init(pixels: pixels.gray(of: sample), size: pixels.size, aspectRatio: sample.file.stack.fullSize.aspectRatio)
  }
}
