/// The size of the output tiles that Winograd's algorithm computes at once. F(6 x 6, 3 x 3) takes a fifth fewer
/// multiplications per output than F(4 x 4, 3 x 3).
@usableFromInline package enum TileSize: Int, Sendable, CaseIterable {
  case four = 4
  case six = 6

  /// The number of rows, and of columns, in a tile of outputs.
  @inlinable package var outputSize: Int { rawValue }

  /// The number of rows, and of columns, of the input pixels that a tile of outputs depends on. Their transform has the
  /// same size.
  @inlinable package var inputSize: Int { rawValue + 2 }

  /// The number of elements of a tile's transform. They are called frequencies, as in convolutions by Fourier
  /// transform.
  @inlinable package var frequencyCount: Int { inputSize * inputSize }
}

/// Tiles, weights or products in the Winograd domain: for each frequency (element of the transform), a matrix of rows x
/// channels, in which rows are tiles or input channels.
///
/// The layout is frequency x panel x row x 16 channels: matrix products read contiguous memory for either operand.
@usableFromInline package struct WinogradMatrices {
  /// The start of the matrices. The pointer is unsafe so that loops vectorise without bounds checks.
  @usableFromInline package let pointer: UnsafeMutablePointer<Float>

  @usableFromInline package let tile: TileSize

  /// The number of allocated rows.
  @usableFromInline package let rows: Int

  @usableFromInline package let panels: Int

  @usableFromInline package init(_ pointer: UnsafeMutablePointer<Float>, _ tile: TileSize, rows: Int, panels: Int) {
    self.pointer = pointer
    self.tile = tile
    self.rows = rows
    self.panels = panels
  }

  /// The distance between panels, in floats.
  @inlinable package var panelStride: Int { rows * panelWidth }

  /// The distance between frequencies, in floats. It includes a cache line of padding: otherwise, frequencies would
  /// often share a cache set.
  @inlinable package var frequencyStride: Int { panels * panelStride + panelWidth }

  /// Returns the number of floats that the matrices need, including padding.
  @usableFromInline package static func count(_ tile: TileSize, rows: Int, panels: Int) -> Int {
    tile.frequencyCount * (panels * rows * panelWidth + panelWidth)
  }

  /// Returns the matrices without their first `count` panels. The property `panels` does not change, since it
  /// determines the distance between frequencies.
  @usableFromInline package func droppingPanels(_ count: Int) -> WinogradMatrices {
    WinogradMatrices(pointer + count * panelStride, tile, rows: rows, panels: panels)
  }

  @inlinable package func panel(_ panel: Int, frequency: Int) -> UnsafeMutablePointer<Float> {
    pointer + frequency * frequencyStride + panel * panelStride
  }
}

/// A block of the channels of 3 x 3 weights. The weights consist of nine matrices of input channels x output channels.
@usableFromInline package struct WeightPanels {
  /// The start of the weights. The pointer is unsafe so that loops vectorise without bounds checks.
  @usableFromInline package var pointer: UnsafeMutablePointer<Float>

  @usableFromInline package var inputChannels: Int
  @usableFromInline package var outputChannels: Int

  /// The range of rows, which correspond to input channels.
  @usableFromInline package var rows: Range<Int>

  /// The range of output channels, in panels of 16.
  @usableFromInline package var panels: Range<Int>

  @usableFromInline package init(
    _ pointer: UnsafeMutablePointer<Float>, inputChannels: Int, outputChannels: Int, rows: Range<Int>,
    panels: Range<Int>
  ) {
    self.pointer = pointer
    self.inputChannels = inputChannels
    self.outputChannels = outputChannels
    self.rows = rows
    self.panels = panels
  }
}
