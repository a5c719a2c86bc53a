import DatasetSources
import Images

/// A crop window, which may extend beyond the image.
package struct CropWindow: Equatable {
  /// The first row; may be negative.
  package var row: Int

  /// The first column; may be negative.
  package var column: Int

  package var size: PixelSize

  /// Creates a window centered on the given rows and columns, such as the extent of the image or of an object.
  package init(size: PixelSize, rows: Range<Int>, columns: Range<Int>) {
    // Half a pixel is rounded down, also below 0.
    row = (rows.lowerBound + rows.upperBound - size.rows) >> 1
    column = (columns.lowerBound + columns.upperBound - size.columns) >> 1
    self.size = size
  }

  var rectangle: PixelRectangle { PixelRectangle(rows: row..<row + size.rows, columns: column..<column + size.columns) }

  /// Returns the part of the window that lies in a rectangle, or all of it if none does.
  func limited(to limits: PixelRectangle) -> CropWindow {
    let rows = rectangle.rows.clamped(to: limits.rows)
    let columns = rectangle.columns.clamped(to: limits.columns)
    guard !rows.isEmpty, !columns.isEmpty else { return self }
    return CropWindow(size: PixelSize(rows: rows.count, columns: columns.count), rows: rows, columns: columns)
  }

  /// Crops an image of `from.rows` x `from.columns` x `channels` values. Pixels outside the image are 0.
  package func crop<Value: ExpressibleByIntegerLiteral>(
    _ values: [Value], from: PixelSize, channels: Int = 1
  ) -> [Value] {
    if row == 0, column == 0, size == from { return values }
    var result = [Value](repeating: 0, count: size.rows * size.columns * channels)
    // The columns of the image that are in the window.
    let columns = (column..<column + size.columns).clamped(to: 0..<from.columns)
    guard !columns.isEmpty else { return result }
    for y in 0..<size.rows where (0..<from.rows).contains(row + y) {
      let source = ((row + y) * from.columns + columns.lowerBound) * channels
      let target = (y * size.columns + columns.lowerBound - column) * channels
      let length = columns.count * channels
      result.replaceSubrange(target..<target + length, with: values[source..<source + length])
    }
    return result
  }

  /// The bounding box of the relevant pixels of all masks together, by the mask values for which `isInside` is `true`.
  package static func boundingBox(
    around masks: [[UInt8]], isInside: [Bool], width: Int
  ) -> (rows: Range<Int>, columns: Range<Int>)? {
    var top = Int.max
    var bottom = -1
    var left = Int.max
    var right = -1
    for mask in masks {
      for (index, value) in mask.enumerated() where isInside[Int(value)] {
        let (row, column) = (index / width, index % width)
        top = min(top, row)
        bottom = max(bottom, row)
        left = min(left, column)
        right = max(right, column)
      }
    }
    return bottom < 0 ? nil : (top..<bottom + 1, left..<right + 1)
  }
}

/// Resizes images by bilinear interpolation or, to a smaller size, with a wider triangle filter. Matches Pillow's
/// `Image.resize` with `BILINEAR` in mode `F`: columns first, with sums in double and results in single precision.
package enum BilinearResize {
  /// A part of the new image that is computed only from a part of the old one, so that nothing around it bleeds in.
  package typealias Isolation = (source: PixelRectangle, target: PixelRectangle)

  /// Values are rows x columns x `channels`; all sides are at least 1.
  package static func resize(_ values: [Float], from: PixelSize, channels: Int, to size: PixelSize) -> [Float] {
    resize(ImageRows(values, size: from, channels: channels), to: size, isolating: nil)
  }

  static func resize(_ image: ImageRows, to size: PixelSize, isolating part: Isolation?) -> [Float] {
    let from = image.size
    let values =
      size.columns == from.columns
      ? image.values
      : resizeColumns(
        of: image, by: Filter(from: from.columns, to: size.columns, isolating: part.map { ($0.columns, $1.columns) }))
    guard size.rows != from.rows else { return values }
    let filter = Filter(from: from.rows, to: size.rows, isolating: part.map { ($0.rows, $1.rows) })
    return resizeRows(values, rowLength: size.columns * image.channels, by: filter)
  }

  private static func resizeColumns(of image: ImageRows, by filter: Filter) -> [Float] {
    let channels = image.channels
    let inputLength = image.size.columns * channels
    let outputLength = filter.taps.count * channels
    // Resizes four rows at a time: a vector has the values at one position of all four.
    typealias Vector = SIMD4<Double>
    var rows = [Vector](repeating: .zero, count: inputLength)
    let count = image.size.rows * outputLength
    // Unsafe buffers and wrapping operators, since checks would take most of the time. `Filter` has only valid columns.
    return [Float](unsafeUninitializedCapacity: count) { result, resultCount in
      rows.withUnsafeMutableBufferPointer { rows in
        for firstRow in stride(from: 0, to: image.size.rows, by: Vector.scalarCount) {
          let rowCount = min(Vector.scalarCount, image.size.rows - firstRow)
          image.read(firstRow..<firstRow + rowCount).withUnsafeBufferPointer { source in
            // A last, incomplete group repeats its last row.
            let starts = (0..<Vector.scalarCount).map { min($0, rowCount - 1) * inputLength }
            let (a, b, c, d, target) = (starts[0], starts[1], starts[2], starts[3], rows)
            for position in 0..<inputLength {
              target[position] = Vector(
                Double(source[a &+ position]), Double(source[b &+ position]), Double(source[c &+ position]),
                Double(source[d &+ position]))
            }
          }
          var output = firstRow * outputLength
          for tap in filter.taps {
            for channel in 0..<channels {
              var sum = Vector.zero
              var input = tap.start &* channels &+ channel
              for weight in filter.weights[tap.weightIndices] {
                sum += rows[input] * weight
                input &+= channels
              }
              for row in 0..<rowCount {
                result[output &+ row &* outputLength] = Float(sum[row])
              }
              output &+= 1
            }
          }
        }
      }
      resultCount = count
    }
  }

  private static func resizeRows(_ values: [Float], rowLength: Int, by filter: Filter) -> [Float] {
    let rows = filter.taps.count
    var sums = [Double](repeating: 0, count: rowLength)
    // Unsafe buffers and wrapping operators, as above. The compiler then vectorizes the innermost loops.
    return [Float](unsafeUninitializedCapacity: rows * rowLength) { result, resultCount in
      values.withUnsafeBufferPointer { source in
        sums.withUnsafeMutableBufferPointer { sums in
          for (row, tap) in filter.taps.enumerated() {
            sums.update(repeating: 0)
            for (offset, weight) in filter.weights[tap.weightIndices].enumerated() {
              let start = (tap.start + offset) * rowLength
              for position in 0..<rowLength {
                sums[position] += Double(source[start &+ position]) * weight
              }
            }
            for position in 0..<rowLength {
              result[row &* rowLength &+ position] = Float(sums[position])
            }
          }
        }
      }
      resultCount = rows * rowLength
    }
  }

  /// The pixels of a line that contribute to each new pixel.
  private struct Filter {
    /// The taps of each new pixel: the first contributing pixel, and the range of the weights of all contributing
    /// pixels.
    private(set) var taps: [(start: Int, weightIndices: Range<Int>)] = []

    private(set) var weights: [Double] = []

    init(from: Int, to: Int, isolating part: (source: Range<Int>, target: Range<Int>)?) {
      let scale = Double(from) / Double(to)
      // Half the width of the filter, in input pixels.
      let support = max(scale, 1)
      for target in 0..<to {
        var center = (Double(target) + 0.5) * scale
        var sources = 0..<from
        if let part, part.target.contains(target) {
          sources = part.source.clamped(to: sources)
          center = min(max(center, Double(sources.lowerBound) + 0.5), Double(sources.upperBound) - 0.5)
        }
        let start = max(Int(center - support + 0.5), sources.lowerBound)
        let end = min(Int(center + support + 0.5), sources.upperBound)
        let unscaled = (start..<end).map { max(1 - abs((Double($0) - center + 0.5) / support), 0) }
        let sum = unscaled.reduce(0, +)
        taps.append((start, weights.count..<weights.count + unscaled.count))
        weights += unscaled.map { $0 / sum }
      }
    }
  }
}

/// Resizes masks of rows x columns values: each new pixel gets the old value at its center.
package enum NearestResize {
  package static func resize(_ values: [UInt8], from: PixelSize, to size: PixelSize) -> [UInt8] {
    guard size != from else { return values }
    let columns = (0..<size.columns).map { (2 * $0 + 1) * from.columns / (2 * size.columns) }
    return (0..<size.rows).flatMap { row in
      let start = (2 * row + 1) * from.rows / (2 * size.rows) * from.columns
      return columns.map { values[start + $0] }
    }
  }
}

extension PixelRectangle {
  /// Creates the rectangle of a whole image.
  package init(_ size: PixelSize) {
    self.init(rows: 0..<size.rows, columns: 0..<size.columns)
  }

  /// Returns the rectangle in the same image at another size: the nearest pixels in that image, at least one.
  func scaled(from: PixelSize, to size: PixelSize) -> PixelRectangle {
    func scaled(_ range: Range<Int>, from: Int, to count: Int) -> Range<Int> {
      let edges = [range.lowerBound, range.upperBound].map { (2 * max($0, 0) * count + from) / (2 * from) }
      let first = min(edges[0], count - 1)
      return first..<min(max(edges[1], first + 1), count)
    }

    return PixelRectangle(
      rows: scaled(rows, from: from.rows, to: size.rows), columns: scaled(columns, from: from.columns, to: size.columns)
    )
  }
}

extension [Float] {
  /// Returns a rectangle within an image of rows x `width` x `channels` values.
  func cropped(rows: Range<Int>, columns: Range<Int>, width: Int, channels: Int = 1) -> [Float] {
    var result: [Float] = []
    result.reserveCapacity(rows.count * columns.count * channels)
    for row in rows {
      let start = (row * width + columns.lowerBound) * channels
      result += self[start..<start + columns.count * channels]
    }
    return result
  }
}
