/// A matrix product C = A B in which the columns of B and C are in groups of 16, called panels.
///
/// The operands are unsafe pointers into memory that the caller keeps alive, so that the loops need no bounds checks.
@usableFromInline package struct PanelProduct {
  /// The number of rows of A and C.
  @usableFromInline package var rows: Int

  /// The number of panels of B and C.
  @usableFromInline package var panels: Int

  @usableFromInline package var left: LeftOperand
  @usableFromInline package var right: RightOperand
  @usableFromInline package var result: ResultMatrix

  /// Whether the product is added to C instead of replacing it.
  @usableFromInline package var accumulates: Bool

  @usableFromInline package var batch = StridedBatch.single

  /// An inner batch of products, which is repeated for each element of `batch`.
  @usableFromInline package var nestedBatch = StridedBatch.single

  @usableFromInline package init(
    rows: Int, panels: Int, _ left: LeftOperand, _ right: RightOperand, into result: ResultMatrix,
    accumulates: Bool = false
  ) {
    self.rows = rows
    self.panels = panels
    self.left = left
    self.right = right
    self.result = result
    self.accumulates = accumulates
  }

  /// Several products of equal size, with operands at constant distances in floats.
  @usableFromInline package struct StridedBatch: Sendable {
    @usableFromInline package var count: Int
    @usableFromInline package var leftStride: Int
    @usableFromInline package var rightStride: Int
    @usableFromInline package var resultStride: Int
    @usableFromInline package static let single = StridedBatch(count: 1, leftStride: 0, rightStride: 0, resultStride: 0)

    @usableFromInline package init(count: Int, leftStride: Int, rightStride: Int, resultStride: Int) {
      self.count = count
      self.leftStride = leftStride
      self.rightStride = rightStride
      self.resultStride = resultStride
    }
  }

  /// The left operand A. Each row consists of `runs` runs of `runLength` evenly spaced elements.
  @usableFromInline package struct LeftOperand {
    @usableFromInline package var pointer: UnsafePointer<Float>
    @usableFromInline package var rowStride: Int
    @usableFromInline package var runs = 1

    /// The distance from one run to the next, in floats. If there are `offsets`, it is the number of rows instead.
    @usableFromInline package var runStride = 0

    @usableFromInline package var runLength: Int

    /// The distance from one element of a run to the next, in floats.
    @usableFromInline package var innerStride: Int

    /// The offset of each run from `pointer`, as a matrix of runs x rows; `nil` if the strides determine the offsets.
    @usableFromInline package private(set) var offsets: UnsafePointer<Int>?

    @usableFromInline package init(
      _ pointer: UnsafePointer<Float>, rowStride: Int, runs: Int = 1, runStride: Int = 0, runLength: Int,
      innerStride: Int
    ) {
      self.pointer = pointer
      self.rowStride = rowStride
      self.runs = runs
      self.runStride = runStride
      self.runLength = runLength
      self.innerStride = innerStride
    }

    /// Creates an operand whose runs are at arbitrary offsets. The right operand's `rowStride` must then be
    /// `panelWidth`.
    /// - Parameter runLength: a multiple of four.
    @usableFromInline package init(
      _ pointer: UnsafePointer<Float>, offsets: UnsafePointer<Int>, rows: Int, runs: Int, runLength: Int
    ) {
      self.init(pointer, rowStride: 0, runs: runs, runStride: rows, runLength: runLength, innerStride: 1)
      self.offsets = offsets
    }
  }

  /// The right operand B, with 16 contiguous floats per panel and row.
  @usableFromInline package struct RightOperand {
    @usableFromInline package var pointer: UnsafePointer<Float>
    @usableFromInline package var rowStride: Int
    @usableFromInline package var panelStride: Int

    @usableFromInline package init(_ pointer: UnsafePointer<Float>, rowStride: Int, panelStride: Int) {
      self.pointer = pointer
      self.rowStride = rowStride
      self.panelStride = panelStride
    }
  }

  /// The result C, with 16 contiguous floats per panel and row.
  @usableFromInline package struct ResultMatrix {
    @usableFromInline package var pointer: UnsafeMutablePointer<Float>
    @usableFromInline package var rowStride: Int
    @usableFromInline package var panelStride: Int

    @usableFromInline package init(_ pointer: UnsafeMutablePointer<Float>, rowStride: Int, panelStride: Int) {
      self.pointer = pointer
      self.rowStride = rowStride
      self.panelStride = panelStride
    }
  }
}
