/// A matrix product C = A B + bias, whose operands are 16-bit integers with scales.
///
/// The inner dimension is divided into runs. Each run of a row of A, and of a column of B, has a scale with which no
/// sum overflows. A word of 32 bits has two integers, and is stored as a float with these bits.
@usableFromInline package struct IntegerProduct {
  /// The number of words in a run. Shorter runs are more precise, and take longer.
  @inlinable package static var runLength: Int { 32 }

  /// The number of rows of A and C.
  @usableFromInline package let rows: Int

  /// The number of panels of B and C.
  @usableFromInline package let panels: Int

  /// The number of words along the inner dimension, a multiple of four.
  @usableFromInline package let words: Int

  /// A as runs x rows x `runLength` words, also if the last run is shorter.
  @usableFromInline package let left: UnsafePointer<Float>

  /// The scales of A, runs x rows.
  @usableFromInline package let leftScales: UnsafePointer<Float>

  /// B, panel by panel. Each run of a panel has a row of scales, and then its rows of words.
  @usableFromInline package let right: UnsafePointer<Float>

  /// One number per column.
  @usableFromInline package let bias: UnsafePointer<Float>

  /// C, whose rows follow each other.
  @usableFromInline package let result: UnsafeMutablePointer<Float>

  @usableFromInline package init(
    rows: Int, panels: Int, words: Int, left: UnsafePointer<Float>, leftScales: UnsafePointer<Float>,
    right: UnsafePointer<Float>, bias: UnsafePointer<Float>, into result: UnsafeMutablePointer<Float>
  ) {
    self.rows = rows
    self.panels = panels
    self.words = words
    self.left = left
    self.leftScales = leftScales
    self.right = right
    self.bias = bias
    self.result = result
  }

  @inlinable package static func runCount(words: Int) -> Int { (words + runLength - 1) / runLength }

  /// Returns the size of a panel of B, in floats.
  @inlinable package static func panelSize(words: Int) -> Int { (words + runCount(words: words)) * panelWidth }
}
