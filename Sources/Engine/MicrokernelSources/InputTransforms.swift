import CProcessor
import Microkernels

/// Transforms from images to the Winograd domain.
extension SIMDMicrokernels {
  package static func transformInput(
    _ tiles: ImageTiles, of image: UnsafePointer<Float>, into target: WinogradMatrices
  ) {
    switch target.tile {
    case .four: transformWindows(F4x3Transforms.Input.self, tiles, of: image, margin: 1, into: target)
    case .six: transformWindows(F6x3Transforms.Input.self, tiles, of: image, margin: 1, into: target)
    }
  }

  package static func transformCotangent(
    _ tiles: ImageTiles, of image: UnsafePointer<Float>, into target: WinogradMatrices
  ) {
    switch target.tile {
    case .four: transformWindows(F4x3Transforms.OutputAdjoint.self, tiles, of: image, margin: 0, into: target)
    case .six: transformWindows(F6x3Transforms.OutputAdjoint.self, tiles, of: image, margin: 0, into: target)
    }
  }

  /// Applies a transform to the window of pixels around each tile.
  /// - Parameter margin: the number of pixels by which a window extends beyond its tile on every side.
  @inline(__always) private static func transformWindows<T: Transform1D>(
    _: T.Type, _ tiles: ImageTiles, of source: UnsafePointer<Float>, margin: Int, into target: WinogradMatrices
  ) {
    let size = T.From.length
    let tileSize = size - 2 * margin
    let frequencyStride = target.frequencyStride
    let grid = tiles.grid
    let rowStride = grid.width * tiles.channels
    withWindowMemory(channels: tiles.channels) { scratch, pixels, zeroPixel in
      for (matrixRow, tile) in tiles.indices.enumerated() {
        let (y, x) = grid.origin(ofTile: tile)
        let (rowOfImages, row) = y.quotientAndRemainder(dividingBy: grid.rowPitch)
        let (columnOfImages, column) = x.quotientAndRemainder(dividingBy: grid.columnPitch)
        let (top, left) = (row - margin, column - margin)
        // The pixels of a window inside a single image are at constant distances. Other windows need a pointer to each
        // pixel.
        let isInsideImage = top >= 0 && left >= 0 && top + size <= grid.height && left + size <= grid.width
        let pixel = ((rowOfImages * grid.imagesAcross + columnOfImages) * grid.height + top) * grid.width + left
        let window = source + pixel * tiles.channels
        if !isInsideImage {
          locatePixels(tiles, of: source, zeroPixel: zeroPixel, y: y, x: x, margin: margin, size: size, pixels)
        }
        for panel in tiles.panels {
          let channel = panel * panelWidth
          let to = target.pointer + (panel - tiles.panels.lowerBound) * target.panelStride + matrixRow * panelWidth
          for lane in stride(from: 0, to: panelWidth, by: Lanes.scalarCount) {
            func store(_ row: Int, _ column: Int, _ element: Lanes) {
              element.store(to: to + lane + (row * T.To.length + column) * frequencyStride)
            }

            if isInsideImage {
              transform2D(
                T.self, scratch: scratch,
                prepareColumn: { column in
                  let rows = RowPointers(window + channel + lane + column * tiles.channels, stride: rowStride)
                  // Rows are too far apart for the hardware prefetcher, so the next window is prefetched while this one
                  // is transformed. The two windows overlap by `2 * margin` columns, which are already loaded.
                  if column >= 2 * margin {
                    let next = RowPointers(rows.upper + tileSize * tiles.channels, stride: rowStride)
                    for row in 0..<size {
                      heatsweep_prefetch(next[row])
                    }
                  }
                  return rows
                }, load: { Lanes(at: $0[$1]) }, store: store)
            } else {
              transform2D(
                T.self, scratch: scratch, load: { Lanes(at: pixels[$0 * size + $1] + channel + lane) }, store: store)
            }
          }
        }
      }
    }
  }

  /// Pointers to up to eight rows of an image, computed from two pointers and multiples of the stride: with eight
  /// pointers, the compiler runs out of registers.
  private struct RowPointers {
    let upper: UnsafePointer<Float>
    let lower: UnsafePointer<Float>
    let stride: Int

    @inline(__always) init(_ first: UnsafePointer<Float>, stride: Int) {
      upper = heatsweep_opaque_pointer(first)
      lower = heatsweep_opaque_pointer(upper + 4 * stride)
      self.stride = stride
    }

    @inline(__always)
    subscript(row: Int) -> UnsafePointer<Float> { row < 4 ? upper + row * stride : lower + (row - 4) * stride }
  }

  /// Calls `body` with temporary memory: scratch space for a transform, pointers to the 64 pixels of a window, and a
  /// pixel of zeros.
  @inline(__always) private static func withWindowMemory(
    channels: Int,
    _ body: (
      _ scratch: UnsafeMutablePointer<Float>, _ pixels: UnsafeMutablePointer<UnsafePointer<Float>>,
      _ zeroPixel: UnsafePointer<Float>
    ) -> Void
  ) {
    withScratch { scratch in
      withUnsafeTemporaryAllocation(of: Float.self, capacity: channels) { zeroPixel in
        zeroPixel.initialize(repeating: 0)
        withUnsafeTemporaryAllocation(of: UnsafePointer<Float>.self, capacity: 64) { pixels in
          // The allocations are never empty, so they have base addresses.
          body(scratch, pixels.baseAddress!, UnsafePointer(zeroPixel.baseAddress!))
        }
      }
    }
  }

  /// Stores a pointer to each pixel of a window, in reading order. For pixels outside the images, it points to
  /// `zeroPixel`.
  /// - Parameters:
  ///   - y: the grid's canvas row at which the window's tile starts.
  ///   - x: the canvas column at which it starts.
  private static func locatePixels(
    _ tiles: ImageTiles, of source: UnsafePointer<Float>, zeroPixel: UnsafePointer<Float>, y: Int, x: Int, margin: Int,
    size: Int, _ pixels: UnsafeMutablePointer<UnsafePointer<Float>>
  ) {
    let grid = tiles.grid
    for windowRow in 0..<size {
      let rowLocation = grid.locateRow(y + windowRow - margin, inTileAt: y)
      for windowColumn in 0..<size {
        let pixel = pixels + windowRow * size + windowColumn
        pixel.pointee = zeroPixel
        guard let (rowOfImages, row) = rowLocation,
          let (columnOfImages, column) = grid.locateColumn(x + windowColumn - margin)
        else { continue }
        let image = rowOfImages * grid.imagesAcross + columnOfImages
        pixel.pointee = source + ((image * grid.height + row) * grid.width + column) * tiles.channels
      }
    }
  }
}
