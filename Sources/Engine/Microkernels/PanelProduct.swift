/// A matrix product C = A B in which the columns of B and C are in groups of 16, called panels.
public struct PanelProduct {
  /// Of A and C.
  public var rows: Int

  /// Of B and C.
  public var panels: Int

  public var left: LeftOperand
  public var right: RightOperand
  public var result: ResultMatrix

  /// Whether the product is added to C instead of replacing it.
  public var accumulates: Bool

  public var batch = StridedBatch.single

  /// In each product of `batch`.
  public var nestedBatch = StridedBatch.single

  public init(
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
  public struct StridedBatch: Sendable {
    public var count: Int
    public var leftStride: Int
    public var rightStride: Int
    public var resultStride: Int
    public static let single = StridedBatch(count: 1, leftStride: 0, rightStride: 0, resultStride: 0)

    public init(count: Int, leftStride: Int, rightStride: Int, resultStride: Int) {
      self.count = count
      self.leftStride = leftStride
      self.rightStride = rightStride
      self.resultStride = resultStride
    }
  }

  /// A. Each row consists of `runs` runs of `runLength` evenly spaced elements.
  public struct LeftOperand {
    public var pointer: UnsafePointer<Float>
    public var rowStride: Int
    public var runs = 1

    /// From one run to the next, in floats; with `offsets`, the number of rows.
    public var runStride = 0

    public var runLength: Int

    /// From one element of a run to the next, in floats.
    public var innerStride: Int

    /// Of each run from `pointer`, runs x rows; `nil` if the strides determine it.
    public private(set) var offsets: UnsafePointer<Int>?

    public init(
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
    public init(_ pointer: UnsafePointer<Float>, offsets: UnsafePointer<Int>, rows: Int, runs: Int, runLength: Int) {
      self.init(pointer, rowStride: 0, runs: runs, runStride: rows, runLength: runLength, innerStride: 1)
      self.offsets = offsets
    }
  }

  /// B: 16 contiguous floats per panel and row.
  public struct RightOperand {
    public var pointer: UnsafePointer<Float>
    public var rowStride: Int
    public var panelStride: Int

    public init(_ pointer: UnsafePointer<Float>, rowStride: Int, panelStride: Int) {
      self.pointer = pointer
      self.rowStride = rowStride
      self.panelStride = panelStride
    }
  }

  /// C: 16 contiguous floats per panel and row.
  public struct ResultMatrix {
    public var pointer: UnsafeMutablePointer<Float>
    public var rowStride: Int
    public var panelStride: Int

    public init(_ pointer: UnsafeMutablePointer<Float>, rowStride: Int, panelStride: Int) {
      self.pointer = pointer
      self.rowStride = rowStride
      self.panelStride = panelStride
    }
  }
}
