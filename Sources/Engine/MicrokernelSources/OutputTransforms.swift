import CProcessor
import Microkernels

/// Transforms from the Winograd domain to images.
extension SIMDMicrokernels {
  package static func transformOutput(
    _ tiles: ImageTiles, from source: WinogradMatrices, into image: UnsafeMutablePointer<Float>, _ epilogue: Epilogue
  ) {
    switch source.tile {
    case .four: transformOutput(F4x3Transforms.Output.self, tiles, from: source, into: image, epilogue)
    case .six: transformOutput(F6x3Transforms.Output.self, tiles, from: source, into: image, epilogue)
    }
  }

  package static func transformPooledOutput(
    _ tiles: ImageTiles, from source: WinogradMatrices, into values: UnsafeMutablePointer<Float>,
    indices: UnsafeMutablePointer<Float>, _ epilogue: Epilogue
  ) {
    switch source.tile {
    case .four: transformPooledOutput(F4x3Transforms.Output.self, tiles, from: source, into: values, indices, epilogue)
    case .six: transformPooledOutput(F6x3Transforms.Output.self, tiles, from: source, into: values, indices, epilogue)
    }
  }

  @inline(__always) private static func transformOutput<T: Transform1D>(
    _: T.Type, _ tiles: ImageTiles, from source: WinogradMatrices,
    into image: UnsafeMutablePointer<Float>, _ epilogue: Epilogue
  ) {
    let grid = tiles.grid
    visitTiles(
      T.self, tiles, from: source, pixels: { y, x in OutputPixels(grid, y: y, x: x) },
      body: { pixels, channel, load, scratch in
        transform2D(T.self, scratch: scratch, load: load) { row, column, element in
          guard pixels.rows[row] >= 0, pixels.columns[column] >= 0 else { return }
          let target = (pixels.rows[row] + pixels.columns[column]) * tiles.channels + channel
          // The same pixel of the next tile is prefetched, since its cache line must be loaded before it can be
          // written.
          heatsweep_prefetch_for_writing(image + target + T.To.length * tiles.channels)
          apply(epilogue, to: element, channel).store(to: image + target)
        }
      })
  }

  @inline(__always) private static func transformPooledOutput<T: Transform1D>(
    _: T.Type, _ tiles: ImageTiles, from source: WinogradMatrices,
    into values: UnsafeMutablePointer<Float>, _ indices: UnsafeMutablePointer<Float>, _ epilogue: Epilogue
  ) {
    let grid = tiles.grid
    let size = T.To.length
    withScratch { outputs in
      visitTiles(
        T.self, tiles, from: source, pixels: { y, x in OutputPixels(pooled: grid, y: y, x: x) },
        body: { pixels, channel, load, scratch in
          transform2D(T.self, scratch: scratch, load: load) { row, column, element in
            element.store(to: outputs + (row * size + column) * Lanes.scalarCount)
          }
          for row in 0..<size / 2 where pixels.rows[row] >= 0 {
            for column in 0..<size / 2 where pixels.columns[column] >= 0 {
              let (value, index) = maximum(outputs + 2 * (row * size + column) * Lanes.scalarCount, rowLength: size)
              let target = (pixels.rows[row] + pixels.columns[column]) * tiles.channels + channel
              // The same pixel of the next tile is prefetched, as in `transformOutput`.
              heatsweep_prefetch_for_writing(values + target + size / 2 * tiles.channels)
              heatsweep_prefetch_for_writing(indices + target + size / 2 * tiles.channels)
              // Adding a bias and ReLU preserve the order of values, so they can follow the pooling.
              apply(epilogue, to: value, channel).store(to: values + target)
              index.store(to: indices + target)
            }
          }
        })
    }
  }

  /// Calls `body` for every register of channels of every tile, with the pixels of its outputs, the channel of its
  /// first lane, a closure that loads an element of the tile, and scratch memory for a transform.
  @inline(__always) private static func visitTiles<T: Transform1D>(
    _: T.Type, _ tiles: ImageTiles, from source: WinogradMatrices,
    pixels locatePixels: (_ y: Int, _ x: Int) -> OutputPixels,
    body: (
      _ pixels: OutputPixels, _ channel: Int, _ load: (_ row: Int, _ column: Int) -> Lanes,
      _ scratch: UnsafeMutablePointer<Float>
    ) -> Void
  ) {
    let frequencyStride = source.frequencyStride
    withScratch { scratch in
      for (matrixRow, tile) in tiles.indices.enumerated() {
        let (y, x) = tiles.grid.origin(ofTile: tile)
        let pixels = locatePixels(y, x)
        for panel in tiles.panels {
          let from = source.pointer + (panel - tiles.panels.lowerBound) * source.panelStride + matrixRow * panelWidth
          for lane in stride(from: 0, to: panelWidth, by: Lanes.scalarCount) {
            body(
              pixels, panel * panelWidth + lane,
              { Lanes(at: from + lane + ($0 * T.From.length + $1) * frequencyStride) }, scratch)
          }
        }
      }
    }
  }

  @inline(__always) private static func apply(_ epilogue: Epilogue, to value: Lanes, _ channel: Int) -> Lanes {
    switch epilogue {
    case .identity: return value
    case .biasRelu(let biases):
      let sum = value + Lanes(at: biases + channel)
      return sum.replacing(with: 0, where: sum .< 0)
    }
  }

  /// Returns the maximum of a 2 x 2 window and its index. Among equal values, the first counts as the maximum. NaN
  /// counts as larger than any number.
  @inline(__always)
  private static func maximum(_ window: UnsafePointer<Float>, rowLength: Int) -> (value: Lanes, index: Lanes) {
    var maximum = Lanes(at: window)
    var maximumIndex = Lanes.zero
    updateMaximum(&maximum, &maximumIndex, with: Lanes(at: window + Lanes.scalarCount), at: 1)
    updateMaximum(&maximum, &maximumIndex, with: Lanes(at: window + rowLength * Lanes.scalarCount), at: 2)
    updateMaximum(&maximum, &maximumIndex, with: Lanes(at: window + (rowLength + 1) * Lanes.scalarCount), at: 3)
    return (maximum, maximumIndex)
  }

  @inline(__always) private static func updateMaximum(
    _ maximum: inout Lanes, _ maximumIndex: inout Lanes, with value: Lanes, at index: Float
  ) {
    // Only NaN differs from itself.
    let isLarger = (value .> maximum) .| (value .!= value)
    maximum.replace(with: value, where: isLarger)
    maximumIndex.replace(with: Lanes(repeating: index), where: isLarger)
  }
}

/// The pixels to which a tile's outputs are written, at most eight rows and columns. A pixel's index is the sum of its
/// row's entry and its column's; outputs with a negative entry are outside the images.
struct OutputPixels {
  let rows: SIMD8<Int>
  let columns: SIMD8<Int>

  init(_ grid: TileGrid, y: Int, x: Int) {
    let (height, width) = (grid.height, grid.width)
    var rows = SIMD8(repeating: -1)
    var columns = SIMD8(repeating: -1)
    for index in 0..<grid.tile.outputSize {
      if let (rowOfImages, row) = grid.locateRow(y + index, inTileAt: y) {
        rows[index] = (rowOfImages * grid.imagesAcross * height + row) * width
      }
      if let (columnOfImages, column) = grid.locateColumn(x + index) {
        columns[index] = columnOfImages * height * width + column
      }
    }
    self.rows = rows
    self.columns = columns
  }

  /// Locates the maxima of a tile's 2 x 2 windows in the pooled images, which have half the height and width. An odd
  /// last row or column is in no 2 x 2 window.
  init(pooled grid: TileGrid, y: Int, x: Int) {
    let (height, width) = (grid.height / 2, grid.width / 2)
    var rows = SIMD8(repeating: -1)
    var columns = SIMD8(repeating: -1)
    for index in 0..<grid.tile.outputSize / 2 {
      if let (rowOfImages, row) = grid.locateRow(y + 2 * index, inTileAt: y), row / 2 < height {
        rows[index] = (rowOfImages * grid.imagesAcross * height + row / 2) * width
      }
      if let (columnOfImages, column) = grid.locateColumn(x + 2 * index), column / 2 < width {
        columns[index] = columnOfImages * height * width + column / 2
      }
    }
    self.rows = rows
    self.columns = columns
  }
}
