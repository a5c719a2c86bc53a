import COneDNN
import CProcessor
import Microkernels

/// A row-major matrix in the caller's memory, optionally read as its transpose.
struct MatrixView {
  let pointer: UnsafePointer<Float>

  /// The distance from one stored row to the next, in floats.
  let stride: Int

  var isTransposed = false

  init(_ pointer: UnsafePointer<Float>, stride: Int, isTransposed: Bool = false) {
    self.pointer = pointer
    self.stride = stride
    self.isTransposed = isTransposed
  }
}

/// Sets C (rows x columns) to the product of A (rows x inner) and B (inner x columns), or adds the product to C if
/// `accumulates`.
///
/// Our microkernels are used if B has at most `maxSmallMatrixSize` elements, is not transposed, and has a number of
/// columns that is a multiple of 16 (`panelWidth`). Otherwise oneDNN is used, which copies the operands first.
/// - Parameter stride: the distance from one row of C to the next, in floats.
func matrixMultiply(
  rows: Int, columns: Int, inner: Int, _ a: MatrixView, _ b: MatrixView, into c: UnsafeMutablePointer<Float>,
  stride: Int, accumulates: Bool = false
) {
  guard columns.isMultiple(of: panelWidth), !b.isTransposed, inner * columns <= maxSmallMatrixSize else {
    return oneDNNMatrixMultiply(rows, columns, inner, a, b, into: c, stride: stride, accumulates: accumulates)
  }
  let (rowStride, innerStride) = a.isTransposed ? (1, a.stride) : (a.stride, 1)
  microkernels.multiply(
    PanelProduct(
      rows: rows, panels: columns / panelWidth,
      .init(a.pointer, rowStride: rowStride, runLength: inner, innerStride: innerStride),
      .init(b.pointer, rowStride: b.stride, panelStride: panelWidth),
      into: .init(c, rowStride: stride, panelStride: panelWidth), accumulates: accumulates))
}

/// The maximum number of elements of a right operand for our microkernels. A matrix of this size nearly fits the
/// first-level cache.
let maxSmallMatrixSize = 10_000

private func oneDNNMatrixMultiply(
  _ rows: Int, _ columns: Int, _ inner: Int, _ a: MatrixView, _ b: MatrixView, into c: UnsafeMutablePointer<Float>,
  stride: Int, accumulates: Bool
) {
  // oneDNN's parallel products are not deterministic. OpenMP keeps this setting per calling thread.
  omp_set_num_threads(1)
  let status = oneDNNProduct(
    a.isTransposed ? transposed : notTransposed, b.isTransposed ? transposed : notTransposed, dnnl_dim_t(rows),
    dnnl_dim_t(columns), dnnl_dim_t(inner), 1, a.pointer, dnnl_dim_t(a.stride), b.pointer, dnnl_dim_t(b.stride),
    accumulates ? 1 : 0, c, dnnl_dim_t(stride))
  precondition(status == dnnl_success, "oneDNN rejected a matrix product whose sizes were checked")
}

/// The matrix product of oneDNN, which is limited to the process's instruction set before its first use.
private let oneDNNProduct = {
  InstructionSet.limitOneDNN()
  return dnnl_sgemm
}()

private let notTransposed = CChar(UInt8(ascii: "N"))
private let transposed = CChar(UInt8(ascii: "T"))

/// Writes the transpose of a rows x columns matrix to `target`. The numbers of rows and columns must be multiples of
/// eight.
func transpose(
  _ source: UnsafePointer<Float>, rowStride: Int, into target: UnsafeMutablePointer<Float>, rowStride targetStride: Int,
  rows: Int, columns: Int
) {
  for row in stride(from: 0, to: rows, by: 8) {
    for column in stride(from: 0, to: columns, by: 8) {
      let from = source + row * rowStride + column
      let to = target + column * targetStride + row
      // Prefetches the next eight rows, which are too far apart for the hardware prefetcher.
      for index in 8..<16 {
        heatsweep_prefetch(from + index * rowStride)
      }
      for index in 0..<8 {
        let top = from + index
        Lanes(
          top[0], top[rowStride], top[2 * rowStride], top[3 * rowStride], top[4 * rowStride], top[5 * rowStride],
          top[6 * rowStride], top[7 * rowStride]
        ).store(to: to + index * targetStride)
      }
    }
  }
}

/// Computes C = A B for a matrix A with many rows, in blocks of rows that are divided among threads. The blocks do not
/// depend on the number of threads, since oneDNN may round results differently if a product has another number of rows.
/// - Parameters:
///   - a: the left operand, which must not be transposed.
///   - finish: called with each finished block of C, and its number of floats, while it is in the CPU cache.
func multiplyRowBlocks(
  rows: Int, columns: Int, inner: Int, _ a: MatrixView, _ b: MatrixView, into c: UnsafeMutablePointer<Float>,
  finish: (_ block: UnsafeMutablePointer<Float>, _ count: Int) -> Void = { _, _ in }
) {
  // oneDNN copies B for each block, which takes longer if B is large or transposed.
  let blockSize = inner * columns <= 200_000 && !b.isTransposed ? 256 : 1024
  Threads.parallelFor((rows + blockSize - 1) / blockSize, flushesSubnormals: true) { blocks in
    for block in blocks {
      let first = block * blockSize
      let block = c + first * columns
      let blockRows = min(blockSize, rows - first)
      matrixMultiply(
        rows: blockRows, columns: columns, inner: inner, MatrixView(a.pointer + first * a.stride, stride: a.stride), b,
        into: block, stride: columns)
      finish(block, blockRows * columns)
    }
  }
}

/// Computes C = A' B, where A' is the transpose of A. This suits operands with many rows and a small result, such as
/// the gradient of a loss with respect to the weights of a dense layer. The rows are divided into up to four ranges
/// that are summed separately, so that the order of summation does not depend on the number of threads.
func multiplyTransposed(
  rows: Int, columns: Int, inner: Int, _ a: UnsafePointer<Float>, _ b: UnsafePointer<Float>,
  into c: UnsafeMutablePointer<Float>
) {
  let partCount = min(4, max(1, inner / 1024))
  // oneDNN copies the operands, and the copies of small blocks fit into the cache. But each block reads and writes the
  // whole result, so blocks are larger if the result is large.
  let blockSize = rows * columns <= 1_000_000 ? 256 : 1024
  let otherParts = (1..<partCount).map { _ in Buffer(uninitialized: rows * columns) }
  // The array may be released after its last use, although pointers into its buffers are still in use.
  defer { extendLifetime(otherParts) }
  Threads.parallelFor(partCount, flushesSubnormals: true) { parts in
    for part in parts {
      let target = part == 0 ? c : otherParts[part - 1].pointer
      let first = inner * part / partCount
      let end = inner * (part + 1) / partCount
      for block in stride(from: first, to: end, by: blockSize) {
        matrixMultiply(
          rows: rows, columns: columns, inner: min(blockSize, end - block),
          MatrixView(a + block * rows, stride: rows, isTransposed: true),
          MatrixView(b + block * columns, stride: columns), into: target, stride: columns, accumulates: block > first)
      }
    }
  }
  for part in otherParts {
    for index in 0..<rows * columns {
      c[index] += part.pointer[index]
    }
  }
}

/// Products of whole matrices, either of which may be read as its transpose.
package enum DenseProduct {
  /// Multiplies each of `batch` matrices in `a` (rows x inner, or inner x rows if transposed) by the one at the same
  /// position in `b` (inner x columns, or columns x inner if transposed).
  /// - Parameter bias: one element per column, which is added to each row. It requires a batch of 1 and an `a` that is
  ///   not transposed.
  package static func multiply(
    _ a: Buffer, isTransposed aTransposed: Bool, _ b: Buffer, isTransposed bTransposed: Bool, batch: Int = 1, rows: Int,
    columns: Int, inner: Int, bias: Buffer? = nil
  ) -> Buffer {
    precondition(
      a.count == batch * rows * inner && b.count == batch * inner * columns, "matrix sizes do not match their buffers")
    if let bias { precondition(bias.count == columns && batch == 1 && !aTransposed, "a bias needs a single product") }
    if let device = commonDevice(a, b) {
      return device.matrixProduct(
        a, isTransposed: aTransposed, b, isTransposed: bTransposed, batch: batch, rows: rows, columns: columns,
        inner: inner, bias: bias)
    }
    guard inner > 0 else { return Buffer(repeating: 0, count: batch * rows * columns) }
    let result = Buffer(uninitialized: batch * rows * columns)
    guard result.count > 0 else { return result }
    let right = MatrixView(b.pointer, stride: bTransposed ? inner : columns, isTransposed: bTransposed)
    switch (batch, aTransposed, bTransposed) {
    case (1, false, _):
      multiplyRowBlocks(
        rows: rows, columns: columns, inner: inner, MatrixView(a.pointer, stride: inner), right, into: result.pointer
      ) { block, count in
        if let bias { ElementWise.addBias(to: block, count: count, bias) }
      }
    case (1, true, false):
      multiplyTransposed(rows: rows, columns: columns, inner: inner, a.pointer, b.pointer, into: result.pointer)
    default:
      Threads.parallelFor(batch, flushesSubnormals: true) { matrices in
        for index in matrices {
          matrixMultiply(
            rows: rows, columns: columns, inner: inner,
            MatrixView(a.pointer + index * rows * inner, stride: aTransposed ? rows : inner, isTransposed: aTransposed),
            MatrixView(right.pointer + index * inner * columns, stride: right.stride, isTransposed: bTransposed),
            into: result.pointer + index * rows * columns, stride: columns)
        }
      }
    }
    return result
  }
}
