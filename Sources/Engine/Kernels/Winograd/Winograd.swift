import Microkernels

/// 3 x 3 convolution by Winograd's F(4 x 4, 3 x 3) or F(6 x 6, 3 x 3), which compute tiles of 4 x 4 or 6 x 6 outputs
/// (Lavin and Gray, 2016) with 36 instead of 144, or 64 instead of 324 multiplications.
///
/// Each element of a transformed tile, called frequency, has its own matrix product over the channels, which are in
/// groups of 16, called panels. The gradient with respect to the input is the convolution of the cotangent (the loss's
/// gradient with respect to the output) with the transposed weights. Transformed tiles are not kept for the backward
/// pass: transforming them again in the cache is faster than loading them from main memory.
enum Winograd {
  static func convolve(
    _ input: Buffer, _ weights: WinogradWeights, _ grid: TileGrid, into output: ConvolutionDispatch.Output,
    _ epilogue: Epilogue = .identity
  ) {
    let convolution = ConvolutionContext(
      input: input.pointer, grid: grid, inputChannels: weights.inputChannels, outputChannels: weights.outputChannels,
      output: output, epilogue: epilogue)
    let inputChannels = weights.inputChannels
    let inputPanelCount = inputChannels / panelWidth
    let outputPanelCount = weights.outputChannels / panelWidth
    let plan = WinogradPlan.convolution(grid, inputChannels: inputChannels, outputChannels: weights.outputChannels)
    if plan.panelBlockCount == 1 {
      // The weights are transformed as a whole, and each thread computes the outputs of its own blocks of tiles.
      let transformedWeights = weights.transformed(grid.tile)
      Threads.parallelFor(plan.tileBlockCount, flushesSubnormals: true) { blocks in
        let tiles = WinogradStorage(grid.tile, rows: plan.tilesPerBlock, panels: inputPanelCount)
        let products = WinogradStorage(grid.tile, rows: plan.tilesPerBlock, panels: outputPanelCount)
        for block in blocks {
          let tileRange = plan.tiles(inBlock: block)
          convolution.transformInput(tileRange, 0..<inputPanelCount, into: tiles.matrices)
          convolution.multiply(
            tileRange, tiles.matrices, 0..<inputChannels, transformedWeights.matrices, outputPanelCount,
            into: products.matrices)
          convolution.transformOutput(tileRange, 0..<outputPanelCount, from: products.matrices)
        }
      }
    } else {
      // All threads transform a block's input. Each then transforms and applies its blocks of the weights.
      let tiles = WinogradStorage(grid.tile, rows: plan.tilesPerBlock, panels: inputPanelCount)
      for tileBlock in 0..<plan.tileBlockCount {
        let tileRange = plan.tiles(inBlock: tileBlock)
        Threads.parallelFor(inputPanelCount, flushesSubnormals: true) {
          convolution.transformInput(tileRange, $0, into: tiles.matrices.droppingPanels($0.lowerBound))
        }
        Threads.parallelFor(plan.panelBlockCount, flushesSubnormals: true) { panelBlocks in
          let transformedWeights = WinogradStorage(
            grid.tile, rows: plan.inputChannelsPerBlock, panels: plan.panelsPerBlock)
          let products = WinogradStorage(grid.tile, rows: plan.tilesPerBlock, panels: plan.panelsPerBlock)
          for panelBlock in panelBlocks {
            let panels = plan.panels(inBlock: panelBlock)
            for channels in plan.inputChannelBlocks {
              weights.transform(channels, panels, into: transformedWeights.matrices)
              convolution.multiply(
                tileRange, tiles.matrices, channels, transformedWeights.matrices, panels.count, into: products.matrices)
            }
            convolution.transformOutput(tileRange, panels, from: products.matrices)
          }
        }
      }
    }
  }
}

/// Matrices in the Winograd domain, with the buffer that owns their memory.
struct WinogradStorage {
  let buffer: Buffer
  let matrices: WinogradMatrices
}

extension WinogradStorage {
  init(_ tile: TileSize, rows: Int, panels: Int) {
    buffer = Buffer(uninitialized: WinogradMatrices.count(tile, rows: rows, panels: panels))
    matrices = WinogradMatrices(buffer.pointer, tile, rows: rows, panels: panels)
  }
}

/// The operands that all blocks of a convolution share, and the three steps for each block.
private struct ConvolutionContext {
  let input: UnsafePointer<Float>
  let grid: TileGrid
  let inputChannels: Int
  let outputChannels: Int
  let output: ConvolutionDispatch.Output
  let epilogue: Epilogue

  func transformInput(_ tileRange: Range<Int>, _ panels: Range<Int>, into target: WinogradMatrices) {
    microkernels.transformInput(
      ImageTiles(grid, channels: inputChannels, tiles: tileRange, panels: panels), of: input, into: target)
  }

  /// Multiplies tiles by weights for a range of input channels, and adds the results to the products of earlier ranges.
  func multiply(
    _ tileRange: Range<Int>, _ tiles: WinogradMatrices, _ channels: Range<Int>, _ weights: WinogradMatrices,
    _ panelCount: Int, into products: WinogradMatrices
  ) {
    var product = PanelProduct(
      rows: tileRange.count, panels: panelCount,
      .init(
        tiles.panel(channels.lowerBound / panelWidth, frequency: 0), rowStride: panelWidth,
        runs: channels.count / panelWidth, runStride: tiles.panelStride, runLength: panelWidth, innerStride: 1),
      .init(weights.pointer, rowStride: panelWidth, panelStride: weights.panelStride),
      into: .init(products.pointer, rowStride: panelWidth, panelStride: products.panelStride),
      accumulates: channels.lowerBound > 0)
    product.batch = .init(
      count: grid.tile.frequencyCount, leftStride: tiles.frequencyStride, rightStride: weights.frequencyStride,
      resultStride: products.frequencyStride)
    microkernels.multiply(product)
  }

  func transformOutput(_ tileRange: Range<Int>, _ panels: Range<Int>, from products: WinogradMatrices) {
    let tiles = ImageTiles(grid, channels: outputChannels, tiles: tileRange, panels: panels)
    switch output {
    case .full(let image): microkernels.transformOutput(tiles, from: products, into: image, epilogue)
    case .pooled(let values, let indices):
      microkernels.transformPooledOutput(tiles, from: products, into: values, indices: indices, epilogue)
    case .gathered: preconditionFailure("only im2col gathers outputs at given indices")
    }
  }
}

/// The weights of a 3 x 3 convolution and their transforms.
struct WinogradWeights {
  let weights: Buffer

  /// The number of channels of the images that are convolved: the layer's input channels or, if `isTransposed`, its
  /// output channels.
  let inputChannels: Int

  let outputChannels: Int

  /// Whether the weights are rotated by 180 degrees and their channels swapped, for the gradient with respect to the
  /// input.
  let isTransposed: Bool

  /// Returns the weights transformed for a tile size. The result is cached with the weights.
  func transformed(_ tile: TileSize) -> WinogradStorage {
    let key = CacheKey.winogradWeights(
      tile, inputChannels: inputChannels, outputChannels: outputChannels, isTransposed: isTransposed)
    let panelCount = outputChannels / panelWidth
    let buffer = weights.cached(key) {
      let storage = WinogradStorage(tile, rows: inputChannels, panels: panelCount)
      Threads.parallelFor(panelCount, flushesSubnormals: true) {
        transform(0..<inputChannels, $0, into: storage.matrices.droppingPanels($0.lowerBound))
      }
      return storage.buffer
    }
    return WinogradStorage(
      buffer: buffer, matrices: WinogradMatrices(buffer.pointer, tile, rows: inputChannels, panels: panelCount))
  }

  /// Transforms the weights g of some input channels and some panels of output channels to G g G', with G as in Lavin
  /// and Gray (2016).
  func transform(_ channels: Range<Int>, _ panels: Range<Int>, into target: WinogradMatrices) {
    guard isTransposed else {
      return microkernels.transformWeights(
        WeightPanels(
          weights.pointer, inputChannels: inputChannels, outputChannels: outputChannels, rows: channels,
          panels: panels),
        into: target)
    }
    let outputCount = panels.count * panelWidth
    let transposed = Buffer(uninitialized: 9 * channels.count * outputCount)
    // The window is rotated by 180 degrees, so its first element becomes the last.
    for element in 0..<9 {
      let firstRow = element * outputChannels + panels.lowerBound * panelWidth
      let from = weights.pointer + firstRow * inputChannels + channels.lowerBound
      let to = transposed.pointer + (8 - element) * channels.count * outputCount
      transpose(
        from, rowStride: inputChannels, into: to, rowStride: outputCount, rows: outputCount, columns: channels.count)
    }
    microkernels.transformWeights(
      WeightPanels(
        transposed.pointer, inputChannels: channels.count, outputChannels: outputCount, rows: 0..<channels.count,
        panels: 0..<panels.count),
      into: target)
  }
}
