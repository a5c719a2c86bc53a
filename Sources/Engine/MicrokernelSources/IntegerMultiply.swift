import CProcessor
import Microkernels

extension SIMDMicrokernels {
  package static func multiply(_ product: IntegerProduct) {
    #if LANES16
      if heatsweep_cpu_has_vnni() != 0 { return multiply(product, Fused.self) }
    #endif
    multiply(product, Separate.self)
  }

  @inline(__always) private static func multiply<Sum: PairSum>(_ product: IntegerProduct, _: Sum.Type) {
    var panel = 0
    #if LANES16
      while panel + 4 <= product.panels {
        var row = 0
        MatrixTile<6, 4, 24>.multiply(product, Sum.self, panel: panel, &row)
        MatrixTile<4, 4, 16>.multiply(product, Sum.self, panel: panel, &row)
        MatrixTile<1, 4, 4>.multiply(product, Sum.self, panel: panel, &row)
        panel += 4
      }
    #endif
    while panel < product.panels {
      var row = 0
      #if LANES16
        MatrixTile<6, 1, 6>.multiply(product, Sum.self, panel: panel, &row)
        MatrixTile<1, 1, 1>.multiply(product, Sum.self, panel: panel, &row)
      #else
        MatrixTile<6, 2, 12>.multiply(product, Sum.self, panel: panel, &row)
        MatrixTile<4, 2, 8>.multiply(product, Sum.self, panel: panel, &row)
        MatrixTile<1, 2, 2>.multiply(product, Sum.self, panel: panel, &row)
      #endif
      panel += 1
    }
  }
}

/// One register of words, or of their sums.
private typealias Words = Lanes.MaskStorage

/// Whether one instruction multiplies and adds, with the same result. It is a type, so that each has its own loop.
private protocol PairSum {
  static var isFused: Bool { get }
}

private enum Separate: PairSum {
  static var isFused: Bool { false }
}

private enum Fused: PairSum {
  static var isFused: Bool { true }
}

extension MatrixTile {
  /// Computes tiles of C from `row` on, as long as they fit, and advances `row` past them.
  @inline(__always)
  fileprivate static func multiply<Sum: PairSum>(_ product: IntegerProduct, _: Sum.Type, panel: Int, _ row: inout Int) {
    let runLength = IntegerProduct.runLength
    let panelSize = IntegerProduct.panelSize(words: product.words)
    let vectorStride = Lanes.scalarCount == panelWidth ? panelSize : Lanes.scalarCount
    let columns = product.panels * panelWidth
    let right = product.right + panel * panelSize
    // The weights of a network exceed the cache, so each of the first tiles prefetches a part of the next panels.
    var ahead = right + vectors * Lanes.scalarCount / panelWidth * panelSize + row / rows * (panelSize / 4)
    while row + rows <= product.rows {
      let c = product.result + row * columns + panel * panelWidth
      var earlier = (pointer: product.bias + panel * panelWidth, rowStride: 0)
      var b = right
      for run in 0..<IntegerProduct.runCount(words: product.words) {
        var a = product.left + (run * product.rows + row) * runLength
        let scales = (left: product.leftScales + run * product.rows + row, right: b)
        var sums = InlineArray<sumCount, Words>(repeating: .zero)
        b += panelWidth
        for _ in 0..<min(runLength, product.words - run * runLength) / 4 {
          heatsweep_prefetch_far(ahead)
          ahead += panelWidth
          addStep(a, b, vectorStride, Sum.self, to: &sums)
          addStep(a + 1, b + panelWidth, vectorStride, Sum.self, to: &sums)
          addStep(a + 2, b + 2 * panelWidth, vectorStride, Sum.self, to: &sums)
          addStep(a + 3, b + 3 * panelWidth, vectorStride, Sum.self, to: &sums)
          a += 4
          b += 4 * panelWidth
        }

        @inline(__always) func finish(tileRow: Int) {
          for vector in 0..<vectors {
            let column = vector * Lanes.scalarCount
            let sum = scaled(sums[tileRow * vectors + vector], by: Lanes(at: scales.right + vector * vectorStride))
            Lanes(at: earlier.pointer + tileRow * earlier.rowStride + column).addingProduct(scales.left[tileRow], sum)
              .store(to: c + tileRow * columns + column)
          }
        }

        forEachRow(finish)
        earlier = (UnsafePointer(c), columns)
      }
      row += rows
    }
  }

  @inline(__always) private static func addStep<Sum: PairSum>(
    _ a: UnsafePointer<Float>, _ b: UnsafePointer<Float>, _ vectorStride: Int, _: Sum.Type,
    to sums: inout InlineArray<sumCount, Words>
  ) {
    let right = InlineArray<vectors, Words> { UnsafeRawPointer(b + $0 * vectorStride).load(as: Words.self) }

    @inline(__always) func add(row: Int) {
      let factor = Words(repeating: Int32(bitPattern: a[row * IntegerProduct.runLength].bitPattern))
      #if LANES16
        for vector in 0..<vectors {
          let index = row * vectors + vector
          sums[index] =
            Sum.isFused
            ? heatsweep_add_pairs_vnni(sums[index], factor, right[vector])
            : heatsweep_add_pairs16(sums[index], factor, right[vector])
        }
      #else
        // Both products come before both sums, which leaves the multipliers free more often.
        let products = (heatsweep_pairs8(factor, right[0]), heatsweep_pairs8(factor, right[1]))
        sums[2 * row] = heatsweep_add8(sums[2 * row], products.0)
        sums[2 * row + 1] = heatsweep_add8(sums[2 * row + 1], products.1)
      #endif
    }

    forEachRow(add)
    heatsweep_keep_order()
  }

  /// The compiler would not unroll so large a loop, and would then keep the sums in memory.
  @inline(__always) private static func forEachRow(_ body: (Int) -> Void) {
    body(0)
    if rows > 1 { body(1) }
    if rows > 2 { body(2) }
    if rows > 3 { body(3) }
    if rows > 4 { body(4) }
    if rows > 5 { body(5) }
  }

  @inline(__always) private static func scaled(_ sum: Words, by scales: Lanes) -> Lanes {
    #if LANES16
      heatsweep_product(heatsweep_floats16(sum), scales)
    #else
      heatsweep_floats8(sum) * scales
    #endif
  }
}
