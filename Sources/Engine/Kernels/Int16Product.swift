import CProcessor
import Microkernels

/// Matrix products whose operands are rounded to 16-bit integers, which CPUs multiply faster than floats.
///
/// Each run of a row or a column is scaled to a norm below the square root of 2^31, so that no sum can overflow. The
/// sums are exact, and so a row's result depends neither on the other rows nor on the CPU.
package enum Int16Product {
  /// Applies a dense layer to each row of x. The weights are inner x columns, and keep their rounded form.
  package static func dense(_ x: Buffer, weights: Buffer, bias: Buffer?, inner: Int) -> Buffer {
    defer { extendLifetime(x) }
    return multiply(rows: x.count / inner, by: weights, bias: bias, inner: inner) { row, _ in x.pointer + row * inner }
  }

  /// - Precondition: the convolution has a single group.
  package static func convolution(_ x: Buffer, weights: Buffer, bias: Buffer?, shape: ConvolutionShape) -> Buffer {
    defer { extendLifetime(x) }
    let rows = shape.window.rows
    let columns = shape.window.columns
    let channels = shape.inputChannels
    let inner = shape.window.elementCount * channels
    let pixelCount = shape.outputCount / shape.outputChannels
    return multiply(rows: pixelCount, by: weights, bias: bias, inner: inner) { pixel, copy in
      let (line, column) = pixel.quotientAndRemainder(dividingBy: shape.outputWidth)
      let (image, row) = line.quotientAndRemainder(dividingBy: shape.outputHeight)
      let left = columns.pixel(at: column, element: 0)
      let isContiguous = columns.dilation == 1 && left >= 0 && left + columns.size <= shape.width
      let span = isContiguous ? columns.size : 1
      for windowRow in 0..<rows.size {
        for element in stride(from: 0, to: columns.size, by: span) {
          let position = (y: rows.pixel(at: row, element: windowRow), x: columns.pixel(at: column, element: element))
          let target = copy + (windowRow * columns.size + element) * channels
          guard (0..<shape.height).contains(position.y), (0..<shape.width).contains(position.x) else {
            target.update(repeating: 0, count: span * channels)
            continue
          }
          let source = x.pointer + ((image * shape.height + position.y) * shape.width + position.x) * channels
          if span * channels == inner { return source }
          target.update(from: source, count: span * channels)
        }
      }
      return copy
    }
  }

  /// Multiplies each of `batch` matrices in `a` (rows x inner) by the one at the same position in `b` (inner x columns,
  /// or columns x inner if transposed), and by a factor.
  package static func multiply(
    _ a: Buffer, _ b: Buffer, isTransposed: Bool, factor: Float, batch: Int, rows: Int, columns: Int, inner: Int
  ) -> Buffer {
    precondition(
      a.count == batch * rows * inner && b.count == batch * inner * columns, "matrix sizes do not match their buffers")
    let layout = Layout(inner: inner, columns: columns)
    let result = Buffer(uninitialized: batch * rows * columns)
    Threads.parallelFor(batch, flushesSubnormals: true) { matrices in
      let block = RowBlock(layout, bias: nil)
      for index in matrices {
        let matrix = b.pointer + index * inner * columns
        let right = isTransposed ? layout.panels(ofTransposed: matrix) : layout.panels(of: matrix)
        block.multiply(0..<rows, by: right, factor: factor, into: result.pointer + index * rows * columns) { row, _ in
          a.pointer + (index * rows + row) * inner
        }
      }
    }
    return result
  }

  /// Returns the values to which weights of inner x columns are rounded.
  package static func rounded(_ weights: Buffer, inner: Int) -> Buffer {
    let layout = Layout(inner: inner, columns: weights.count / inner)
    return layout.matrix(of: panels(of: weights, layout))
  }

  private static func panels(of weights: Buffer, _ layout: Layout) -> Buffer {
    weights.cached(.int16(inner: layout.inner)) { layout.panels(of: weights.pointer) }
  }

  /// Returns the address of a row of the left operand, which it may first copy to the memory that it is given.
  private typealias Rows = (_ row: Int, _ copy: UnsafeMutablePointer<Float>) -> UnsafeMutablePointer<Float>

  private static func multiply(rows: Int, by weights: Buffer, bias: Buffer?, inner: Int, _ left: Rows) -> Buffer {
    let layout = Layout(inner: inner, columns: weights.count / inner)
    let right = panels(of: weights, layout)
    let result = Buffer(uninitialized: rows * layout.columns)
    Threads.parallelFor(rows, grainSize: 24, flushesSubnormals: true) { part in
      RowBlock(layout, bias: bias).multiply(part, by: right, factor: 1, into: result.pointer, left)
    }
    return result
  }

  /// The memory in which a thread rounds and multiplies some rows at a time.
  private struct RowBlock {
    private let layout: Layout
    private let maxRows: Int
    private let copy: Buffer
    private let words: Buffer
    private let scales: Buffer
    private let bias: Buffer

    /// The result, if its columns fill no whole panels.
    private let padded: Buffer?

    init(_ layout: Layout, bias: Buffer?) {
      self.layout = layout
      // The rows fill half of a small second-level cache. Each block reads all weights, so it has at least 96 rows.
      maxRows = min(max((1 << 16) / layout.words / 6 * 6, 96), 288)
      copy = Buffer(uninitialized: layout.inner)
      words = Buffer(uninitialized: layout.runs * maxRows * IntegerProduct.runLength)
      scales = Buffer(uninitialized: layout.runs * maxRows)
      self.bias = Buffer(repeating: 0, count: layout.panelCount * panelWidth)
      if let bias { self.bias.pointer.update(from: bias.pointer, count: layout.columns) }
      padded = layout.columns.isMultiple(of: panelWidth) ? nil : Buffer(uninitialized: maxRows * self.bias.count)
    }

    func multiply(
      _ rows: Range<Int>, by right: Buffer, factor: Float, into result: UnsafeMutablePointer<Float>, _ left: Rows
    ) {
      defer { extendLifetime((self, right)) }
      let blockCount = max((rows.count + maxRows - 1) / maxRows, 1)
      let size = (rows.count + 6 * blockCount - 1) / (6 * blockCount) * 6
      for first in stride(from: rows.lowerBound, to: rows.upperBound, by: max(size, 1)) {
        let count = min(size, rows.upperBound - first)
        for row in 0..<count {
          let values = left(first + row, copy.pointer)
          for run in 0..<layout.runs {
            let position = run * count + row
            scales.pointer[position] =
              factor * layout.round(run, of: values, into: words.pointer + position * IntegerProduct.runLength)
          }
        }
        let target = result + first * layout.columns
        microkernels.multiply(
          IntegerProduct(
            rows: count, panels: layout.panelCount, words: layout.words, left: words.pointer,
            leftScales: scales.pointer, right: right.pointer, bias: bias.pointer, into: padded?.pointer ?? target))
        guard let padded else { continue }
        for row in 0..<count {
          (target + row * layout.columns).update(from: padded.pointer + row * bias.count, count: layout.columns)
        }
      }
    }
  }
}
