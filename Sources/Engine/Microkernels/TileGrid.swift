/// The tiles into which Winograd's algorithm divides a batch of images, in reading order.
///
/// The images are laid out on a canvas, side by side and in rows of images, separated by empty pixels. A tile may cover
/// parts of two images. If it takes fewer tiles, each row of images starts a new row of tiles.
///
/// One empty pixel is enough for a 3 x 3 convolution. If 2 x 2 windows of the output are pooled, images of even size
/// are separated by two, which keeps the pooling windows aligned with the tiles.
@usableFromInline package struct TileGrid: Sendable {
  @usableFromInline package let tile: TileSize
  @usableFromInline package let height: Int
  @usableFromInline package let width: Int

  /// The number of images that lie side by side on the canvas.
  @usableFromInline package let imagesAcross: Int

  @usableFromInline package let imagesDown: Int

  /// The distance from the top of one image to the top of the next.
  @usableFromInline package let rowPitch: Int

  /// The distance from the left of one image to the left of the next.
  @usableFromInline package let columnPitch: Int

  /// Whether a tile may cover two images that are one below the other.
  @usableFromInline package let sharesTilesVertically: Bool

  @usableFromInline package let tilesPerRow: Int
  @usableFromInline package let count: Int

  /// Creates the layout that needs the fewest tiles, with one, two or four images side by side.
  /// - Parameter isPooled: whether 2 x 2 windows of the output are pooled.
  @usableFromInline package init(_ tile: TileSize, batch: Int, height: Int, width: Int, isPooled: Bool) {
    let candidates = [1, 2, 4].filter(batch.isMultiple(of:)).map { imagesAcross in
      TileGrid(
        tile, imagesAcross: imagesAcross, imagesDown: batch / imagesAcross, height: height, width: width,
        isPooled: isPooled)
    }
    // Images are side by side only if that saves tiles.
    var best = candidates[0]
    for grid in candidates where grid.count < best.count {
      best = grid
    }
    self = best
  }

  private init(_ tile: TileSize, imagesAcross: Int, imagesDown: Int, height: Int, width: Int, isPooled: Bool) {
    /// Returns the distance from the start of one image to the start of the next, including the empty pixels between
    /// them.
    func pitch(_ size: Int) -> Int {
      isPooled && size.isMultiple(of: 2) ? size + 2 : size + 1
    }

    func tileCount(_ size: Int) -> Int {
      (size + tile.outputSize - 1) / tile.outputSize
    }

    self.tile = tile
    self.height = height
    self.width = width
    self.imagesAcross = imagesAcross
    self.imagesDown = imagesDown
    columnPitch = pitch(width)
    tilesPerRow = tileCount((imagesAcross - 1) * columnPitch + width)
    let tileRowsIfSeparate = imagesDown * tileCount(height)
    let tileRowsIfShared = tileCount((imagesDown - 1) * pitch(height) + height)
    sharesTilesVertically = tileRowsIfShared < tileRowsIfSeparate
    rowPitch = sharesTilesVertically ? pitch(height) : tileCount(height) * tile.outputSize
    count = tilesPerRow * (sharesTilesVertically ? tileRowsIfShared : tileRowsIfSeparate)
  }

  /// Returns the position of a tile's upper left pixel on the canvas.
  @inlinable @inline(__always) package func origin(ofTile index: Int) -> (y: Int, x: Int) {
    let (row, column) = index.quotientAndRemainder(dividingBy: tilesPerRow)
    return (tile.outputSize * row, tile.outputSize * column)
  }

  /// Returns the row of images at a row of the canvas, and the row within those images; `nil` if the canvas is empty
  /// there.
  /// - Parameter y: the canvas row at which the tile starts. Rows of images that it cannot cover count as empty.
  @inlinable @inline(__always)
  package func locateRow(_ canvasRow: Int, inTileAt y: Int) -> (rowOfImages: Int, row: Int)? {
    let rowOfImages = (sharesTilesVertically ? max(0, canvasRow) : y) / rowPitch
    let row = canvasRow - rowOfImages * rowPitch
    return row >= 0 && row < height && rowOfImages < imagesDown ? (rowOfImages, row) : nil
  }

  /// Returns the column of images at a column of the canvas, and the column within those images; `nil` if the canvas is
  /// empty there.
  @inlinable @inline(__always) package func locateColumn(_ canvasColumn: Int) -> (columnOfImages: Int, column: Int)? {
    guard canvasColumn >= 0 else { return nil }
    let (columnOfImages, column) = canvasColumn.quotientAndRemainder(dividingBy: columnPitch)
    return column < width && columnOfImages < imagesAcross ? (columnOfImages, column) : nil
  }
}

/// A range of tiles in a batch of images (batch x height x width x channels), and a range of their panels of channels.
@usableFromInline package struct ImageTiles {
  @usableFromInline package var grid: TileGrid
  @usableFromInline package var channels: Int
  @usableFromInline package var indices: Range<Int>
  @usableFromInline package var panels: Range<Int>

  @usableFromInline package init(_ grid: TileGrid, channels: Int, tiles: Range<Int>, panels: Range<Int>) {
    self.grid = grid
    self.channels = channels
    indices = tiles
    self.panels = panels
  }
}
