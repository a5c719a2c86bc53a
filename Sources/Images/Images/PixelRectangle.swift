package struct PixelRectangle: Sendable, Equatable {
  package var rows: Range<Int>
  package var columns: Range<Int>

  package init(rows: Range<Int>, columns: Range<Int>) {
    self.rows = rows
    self.columns = columns
  }

  /// Returns whether each pixel of an image is in the rectangle: height x width.
  package func mask(in format: ImageFormat) -> [Bool] {
    (0..<format.pixelsPerImage).map { rows.contains($0 / format.width) && columns.contains($0 % format.width) }
  }
}
