import CProcessor
import Microkernels

#if LANES16
  /// One AVX-512 register of floats.
  typealias Lanes = SIMD16<Float>
#else
  /// One AVX2 register of floats, or two of NEON's.
  typealias Lanes = SIMD8<Float>
#endif

extension Lanes {
  /// Loads one register of consecutive floats from an address of any alignment.
  @inline(__always) init(at pointer: UnsafePointer<Float>) {
    self = UnsafeRawPointer(pointer).loadUnaligned(as: Self.self)
  }

  @inline(__always) func store(to pointer: UnsafeMutablePointer<Float>) {
    UnsafeMutableRawPointer(pointer).storeBytes(of: self, as: Self.self)
  }

  /// Returns self + factor * other, rounded only once.
  @inline(__always)
  func addingProduct(_ factor: Float, _ other: Self) -> Self {
    addingProduct(Self(repeating: factor), other)
  }

  #if LANES16
    /// Replaces Swift's own operation, which LLVM does not always compile to a single instruction on 16 lanes.
    @inline(__always) func addingProduct(_ a: Self, _ b: Self) -> Self {
      heatsweep_add_product(self, a, b)
    }
  #endif
}

/// The microkernels for registers of this module's width.
package enum SIMDMicrokernels: MicrokernelSet {
  package static func multiply(_ product: PanelProduct) {
    let left = product.left
    if left.offsets != nil { return multiply(IndirectRows.self, product) }
    switch (left.rowStride, left.innerStride, product.right.rowStride) {
    case (panelWidth, 1, panelWidth) where left.runLength == panelWidth: multiply(PanelRows.self, product)
    case (1, panelWidth, panelWidth) where left.runs == 1: multiply(TransposedPanel.self, product)
    default: multiply(StridedRows.self, product)
    }
  }

  @inline(__always) private static func multiply<Layout: LeftLayout>(_: Layout.Type, _ product: PanelProduct) {
    var batchOperands = Operands(product)
    for _ in 0..<product.batch.count {
      var operands = batchOperands
      for _ in 0..<product.nestedBatch.count {
        multiplyOnce(Layout.self, product, operands)
        operands.advance(product.nestedBatch)
      }
      batchOperands.advance(product.batch)
    }
  }

  #if LANES16
    /// A panel is one register wide. Tiles of six rows and four panels have 24 sums, and need the fewest loads per
    /// multiplication.
    @inline(__always) private static func multiplyOnce<Layout: LeftLayout>(
      _: Layout.Type, _ product: PanelProduct, _ operands: Operands
    ) {
      let strides = (right: product.right.panelStride, result: product.result.panelStride)

      @inline(__always) func multiply<let rows: Int, let vectors: Int, let sumCount: Int>(
        _ tile: MatrixTile<rows, vectors, sumCount>.Type, _ panel: Int, _ row: inout Int, before end: Int
      ) {
        tile.multiply(Layout.self, product, operands, panel: panel, &row, before: end, vectorStride: strides)
      }

      let rows = product.rows
      var panel = 0
      while panel + 4 <= product.panels, rows >= 8 {
        // The rows that tiles of six leave over are covered by at most one tile of five, and then by tiles of four.
        // `lastRows` is the number of these rows, which depends on the remainder.
        let remainder = rows % 6
        let lastRows = [0, 5 + 4 + 4, 4 + 4, 5 + 4, 4, 5][remainder]
        var row = 0
        multiply(MatrixTile<6, 4, 24>.self, panel, &row, before: rows - lastRows)
        if !remainder.isMultiple(of: 2) { multiply(MatrixTile<5, 4, 20>.self, panel, &row, before: row + 5) }
        multiply(MatrixTile<4, 4, 16>.self, panel, &row, before: rows)
        panel += 4
      }
      while panel + 2 <= product.panels {
        var row = 0
        multiply(MatrixTile<8, 2, 16>.self, panel, &row, before: rows)
        multiply(MatrixTile<4, 2, 8>.self, panel, &row, before: rows)
        multiply(MatrixTile<1, 2, 2>.self, panel, &row, before: rows)
        panel += 2
      }
      if panel < product.panels {
        var row = 0
        // Tiles of ten rows are for the gradient with respect to 3 x 3 weights for gray images, which has nine rows and
        // one of padding. Multiples of eight rows are divided into tiles of eight instead.
        multiply(MatrixTile<10, 1, 10>.self, panel, &row, before: rows.isMultiple(of: 8) ? 0 : rows)
        multiply(MatrixTile<8, 1, 8>.self, panel, &row, before: rows)
        multiply(MatrixTile<4, 1, 4>.self, panel, &row, before: rows)
        multiply(MatrixTile<1, 1, 1>.self, panel, &row, before: rows)
      }
    }
  #else
    /// A panel is two registers wide. Tiles of six rows have twelve sums, which leaves four of AVX2's sixteen registers
    /// for the operands.
    @inline(__always) private static func multiplyOnce<Layout: LeftLayout>(
      _: Layout.Type, _ product: PanelProduct, _ operands: Operands
    ) {
      @inline(__always) func multiply<let rows: Int, let vectors: Int, let sumCount: Int>(
        _ tile: MatrixTile<rows, vectors, sumCount>.Type, _ panel: Int, _ row: inout Int, before end: Int
      ) {
        tile.multiply(Layout.self, product, operands, panel: panel, &row, before: end, vectorStride: (8, 8))
      }

      let rows = product.rows
      for panel in 0..<product.panels {
        var row = 0
        // If tiles of six would leave two rows, the last eight become two tiles of four instead.
        multiply(MatrixTile<6, 2, 12>.self, panel, &row, before: rows % 6 == 2 && rows > 2 ? rows - 8 : rows)
        multiply(MatrixTile<4, 2, 8>.self, panel, &row, before: rows)
        multiply(MatrixTile<1, 2, 2>.self, panel, &row, before: rows)
      }
    }
  #endif
}

/// The addresses of the matrices of one product in a batch.
struct Operands {
  private(set) var left: UnsafePointer<Float>
  private(set) var right: UnsafePointer<Float>
  private(set) var result: UnsafeMutablePointer<Float>

  @inline(__always) init(_ product: PanelProduct) {
    left = product.left.pointer
    right = product.right.pointer
    result = product.result.pointer
  }

  @inline(__always) mutating func advance(_ batch: PanelProduct.StridedBatch) {
    left += batch.leftStride
    right += batch.rightStride
    result += batch.resultStride
  }
}

/// The memory layout of the left operand, A in C = A B. It is a type, so that strides can be constants: computing
/// addresses at run time would delay the multiplications.
protocol LeftLayout {
  static var addressing: Addressing { get }
}

enum Addressing {
  /// Strides that are constants, in floats: along rows and along the inner dimension.
  case constantStrides(row: Int, inner: Int)

  case runtimeStrides

  /// A table with one offset per run and row.
  case indirect
}

/// Rows that extend over several panels: each run is the 16 contiguous floats of a row in one panel.
private enum PanelRows: LeftLayout {
  static var addressing: Addressing { .constantStrides(row: panelWidth, inner: 1) }
}

/// The transpose of a single panel: its 16 columns are rows of A.
private enum TransposedPanel: LeftLayout {
  static var addressing: Addressing { .constantStrides(row: 1, inner: panelWidth) }
}

private enum StridedRows: LeftLayout {
  static var addressing: Addressing { .runtimeStrides }
}

private enum IndirectRows: LeftLayout {
  static var addressing: Addressing { .indirect }
}

/// A tile of a matrix product's result, as a type: its loops have constant bounds and are unrolled, so that every sum
/// stays in a register. A row of a tile takes `vectors` registers, and `sumCount` is `rows` times `vectors`.
enum MatrixTile<let rows: Int, let vectors: Int, let sumCount: Int> {
  /// Computes tiles of C from `row` on, as long as they fit before `end`, and advances `row` past them.
  /// - Parameter vectorStride: the distance in floats from one vector of a row to the next, in B and in C.
  @inline(__always) static func multiply<Layout: LeftLayout>(
    _: Layout.Type, _ product: PanelProduct, _ operands: Operands, panel: Int, _ row: inout Int, before end: Int,
    vectorStride: (right: Int, result: Int)
  ) {
    let left = product.left
    let right = product.right
    let result = product.result
    let rowStride =
      if case .constantStrides(let stride, _) = Layout.addressing {
        stride
      } else {
        left.rowStride
      }
    let b = operands.right + panel * right.panelStride
    var a = operands.left + row * rowStride
    var c = operands.result + panel * result.panelStride + row * result.rowStride
    while row + rows <= end {
      var sums = InlineArray<sumCount, Lanes>(repeating: .zero)
      switch Layout.addressing {
      case .constantStrides(let rowStride, let innerStride):
        addRunsWithConstantStrides(left, a, (rowStride, innerStride), b, vectorStride.right, to: &sums)
      case .runtimeStrides: addRunsWithRuntimeStrides(left, a, b, right.rowStride, vectorStride.right, to: &sums)
      case .indirect: addIndirectRuns(left, a, row, b, vectorStride.right, to: &sums)
      }
      for tileRow in 0..<rows {
        for vector in 0..<vectors {
          let target = c + tileRow * result.rowStride + vector * vectorStride.result
          let sum = sums[tileRow * vectors + vector]
          (product.accumulates ? sum + Lanes(at: target) : sum).store(to: target)
        }
      }
      row += rows
      a += rows * rowStride
      c += rows * result.rowStride
    }
  }

  /// Adds the products of runs to the sums, with four steps along the inner dimension per iteration.
  @inline(__always) private static func addRunsWithConstantStrides(
    _ left: PanelProduct.LeftOperand, _ a: UnsafePointer<Float>, _ strides: (row: Int, inner: Int),
    _ b: UnsafePointer<Float>, _ vectorStride: Int, to sums: inout InlineArray<sumCount, Lanes>
  ) {
    // `PanelRows` has runs of 16 elements. `TransposedPanel` has a single run of any length.
    let isPanelRows = strides.inner == 1
    var run = a
    var b = b
    for _ in 0..<(isPanelRows ? left.runs : 1) {
      // The run after the next one is prefetched, since runs are too far apart for the hardware prefetcher.
      if isPanelRows {
        for row in 0..<rows {
          heatsweep_prefetch(run + 2 * left.runStride + row * strides.row)
        }
      }
      var a = run
      let length = isPanelRows ? panelWidth : left.runLength
      for _ in 0..<length / 4 {
        // The four steps are unrolled by hand, since the compiler would unroll a loop too late to fold these additions
        // into addresses.
        addStep(b, vectorStride, to: &sums) { a[$0 * strides.row] }
        addStep(b + panelWidth, vectorStride, to: &sums) { a[$0 * strides.row + strides.inner] }
        addStep(b + 2 * panelWidth, vectorStride, to: &sums) { a[$0 * strides.row + 2 * strides.inner] }
        addStep(b + 3 * panelWidth, vectorStride, to: &sums) { a[$0 * strides.row + 3 * strides.inner] }
        a += 4 * strides.inner
        b += 4 * panelWidth
      }
      for _ in 0..<length % 4 {
        addStep(b, vectorStride, to: &sums) { a[$0 * strides.row] }
        a += strides.inner
        b += panelWidth
      }
      run += left.runStride
    }
  }

  /// Adds the products of runs to the sums, using one pointer per row and one index for all rows. Otherwise the
  /// compiler computes each row's address from the previous one's, a chain of additions that takes as long as the
  /// multiplications.
  @inline(__always) private static func addRunsWithRuntimeStrides(
    _ left: PanelProduct.LeftOperand, _ a: UnsafePointer<Float>, _ b: UnsafePointer<Float>, _ bStride: Int,
    _ vectorStride: Int, to sums: inout InlineArray<sumCount, Lanes>
  ) {
    var pointers = InlineArray<rows, UnsafePointer<Float>>(repeating: a)
    for row in 1..<rows {
      pointers[row] = heatsweep_opaque_pointer(a + row * left.rowStride)
    }
    var b = b
    for run in 0..<left.runs {
      var index = run * left.runStride
      for _ in 0..<left.runLength {
        addStep(b, vectorStride, to: &sums) { pointers[$0][index] }
        index += left.innerStride
        b += bStride
      }
    }
  }

  @inline(__always) private static func addIndirectRuns(
    _ left: PanelProduct.LeftOperand, _ a: UnsafePointer<Float>, _ row: Int, _ b: UnsafePointer<Float>,
    _ vectorStride: Int, to sums: inout InlineArray<sumCount, Lanes>
  ) {
    // The offsets are not `nil`, since `IndirectRows` is chosen only for products with offsets.
    var offsets = left.offsets.unsafelyUnwrapped + row
    var pointers = InlineArray<rows, UnsafePointer<Float>>(repeating: a)
    var b = b
    for _ in 0..<left.runs {
      for row in 0..<rows {
        pointers[row] = heatsweep_opaque_pointer(a + offsets[row])
      }
      for index in stride(from: 0, to: left.runLength, by: 4) {
        addStep(b, vectorStride, to: &sums) { pointers[$0][index] }
        addStep(b + panelWidth, vectorStride, to: &sums) { pointers[$0][index + 1] }
        addStep(b + 2 * panelWidth, vectorStride, to: &sums) { pointers[$0][index + 2] }
        addStep(b + 3 * panelWidth, vectorStride, to: &sums) { pointers[$0][index + 3] }
        b += 4 * panelWidth
      }
      offsets += left.runStride
    }
  }

  @inline(__always) private static func addStep(
    _ b: UnsafePointer<Float>, _ vectorStride: Int, to sums: inout InlineArray<sumCount, Lanes>,
    _ element: (_ row: Int) -> Float
  ) {
    for row in 0..<rows {
      let factor = Lanes(repeating: element(row))
      for vector in 0..<vectors {
        let index = row * vectors + vector
        sums[index] = sums[index].addingProduct(factor, Lanes(at: b + vector * vectorStride))
      }
    }
    // Without this call, the compiler groups the additions of several steps by sum, and each addition has to wait for
    // the one before.
    heatsweep_keep_order()
  }
}
