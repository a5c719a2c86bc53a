import Microkernels

/// The gradient with respect to a convolution's weights: transformed input tiles times transformed tiles of the
/// cotangent, summed over all tiles and transformed back.
///
/// Each frequency has its own matrix product: (input channels x tiles) times (tiles x output channels).
struct WinogradWeightGradient {
  // The microkernels take unsafe pointers. These two point into the arguments of `compute`, which outlive this value.
  private let input: UnsafePointer<Float>
  private let cotangent: UnsafePointer<Float>
  private let grid: TileGrid
  private let inputChannels: Int
  private let outputChannels: Int
  private let plan: WinogradPlan
  private let gradient: Buffer

  static func compute(input: Buffer, cotangent: Buffer, shape: ConvolutionShape) -> Buffer {
    let gradient = Buffer(uninitialized: shape.weightCount)
    WinogradWeightGradient(input: input, cotangent: cotangent, shape: shape, gradient: gradient).run()
    return gradient
  }

  private init(input: Buffer, cotangent: Buffer, shape: ConvolutionShape, gradient: Buffer) {
    self.input = UnsafePointer(input.pointer)
    self.cotangent = UnsafePointer(cotangent.pointer)
    self.gradient = gradient
    grid = shape.tileGrid(isPooled: false)
    inputChannels = shape.inputChannels
    outputChannels = shape.outputChannels
    plan = .weightGradient(grid, inputChannels: inputChannels, outputChannels: outputChannels)
  }

  private func run() {
    if plan.panelBlockCount > 1 {
      parallelizeOverPanels()
    } else if plan.tileBlockCount > 1 {
      parallelizeOverTiles()
    } else {
      parallelizeOverFrequencies()
    }
  }

  /// Divides the panels of the output channels among threads, which suits large weights.
  private func parallelizeOverPanels() {
    // The input is transformed once for all threads if a single block holds all tiles. Otherwise, each thread
    // transforms the blocks.
    let sharedInput = plan.tileBlockCount == 1 ? transformedInput() : nil
    Threads.parallelFor(plan.panelBlockCount, flushesSubnormals: true) { panelBlocks in
      let inputTiles = sharedInput ?? inputStorage()
      let cotangentTiles = WinogradStorage(grid.tile, rows: plan.tilesPerBlock, panels: plan.panelsPerBlock)
      let sums = WinogradStorage(grid.tile, rows: plan.inputChannelsPerBlock, panels: plan.panelsPerBlock)
      for panelBlock in panelBlocks {
        let panels = plan.panels(inBlock: panelBlock)
        for channels in plan.inputChannelBlocks {
          for block in 0..<plan.tileBlockCount {
            if sharedInput == nil { transformInput(block, 0..<inputChannels / panelWidth, into: inputTiles.matrices) }
            // The cotangent is transformed only for the first range of input channels. If there are more ranges, a
            // single block holds all tiles, and the other ranges reuse its transform.
            if channels.lowerBound == 0 { transformCotangent(block, panels, into: cotangentTiles.matrices) }
            multiply(
              block, inputTiles.matrices, channels, cotangentTiles.matrices, panels.count, into: sums.matrices,
              accumulates: block > 0)
          }
          storeGradient(channels, panels, sums.matrices)
        }
      }
    }
  }

  /// Divides the blocks of tiles into parts, and the parts among threads, which suits many tiles. Each part has its own
  /// sum. The parts, and the order in which their sums are added, do not depend on the number of threads.
  private func parallelizeOverTiles() {
    let partCount = min(Self.maxPartCount, plan.tileBlockCount)
    let panelCount = outputChannels / panelWidth
    let sums = (0..<partCount).map { _ in WinogradStorage(grid.tile, rows: inputChannels, panels: panelCount) }
    // The array may be released after its last use, although pointers into its buffers are still in use.
    defer { extendLifetime(sums) }
    Threads.parallelFor(partCount, flushesSubnormals: true) { parts in
      let inputTiles = inputStorage()
      let cotangentTiles = WinogradStorage(grid.tile, rows: plan.tilesPerBlock, panels: panelCount)
      for part in parts {
        let blocks = plan.tileBlockCount * part / partCount..<plan.tileBlockCount * (part + 1) / partCount
        for block in blocks {
          transformInput(block, 0..<inputChannels / panelWidth, into: inputTiles.matrices)
          transformCotangent(block, 0..<panelCount, into: cotangentTiles.matrices)
          multiply(
            block, inputTiles.matrices, 0..<inputChannels, cotangentTiles.matrices, panelCount,
            into: sums[part].matrices, accumulates: block > blocks.lowerBound)
        }
      }
    }
    Threads.parallelFor(sums[0].buffer.count, grainSize: 1 << 14, flushesSubnormals: true) { range in
      for other in sums.dropFirst() {
        for index in range {
          sums[0].buffer.pointer[index] += other.buffer.pointer[index]
        }
      }
    }
    storeGradientInParallel(sums[0].matrices)
  }

  /// Divides the channels among threads for the transforms, and the frequencies for the products, which suits few
  /// tiles.
  private func parallelizeOverFrequencies() {
    let panelCount = outputChannels / panelWidth
    let inputTiles = transformedInput()
    let cotangentTiles = WinogradStorage(grid.tile, rows: plan.tilesPerBlock, panels: panelCount)
    let sums = WinogradStorage(grid.tile, rows: inputChannels, panels: panelCount)
    Threads.parallelFor(panelCount, flushesSubnormals: true) {
      transformCotangent(0, $0, into: cotangentTiles.matrices.droppingPanels($0.lowerBound))
    }
    Threads.parallelFor(grid.tile.frequencyCount, flushesSubnormals: true) {
      multiply(
        0, frequencies: $0, inputTiles.matrices, 0..<inputChannels, cotangentTiles.matrices, panelCount,
        into: sums.matrices, accumulates: false)
    }
    storeGradientInParallel(sums.matrices)
  }

  private static let maxPartCount = 4

  private func inputStorage() -> WinogradStorage {
    WinogradStorage(grid.tile, rows: plan.tilesPerBlock, panels: inputChannels / panelWidth)
  }

  /// Returns the transform of all input tiles, which must fit into a single block.
  private func transformedInput() -> WinogradStorage {
    let tiles = inputStorage()
    Threads.parallelFor(inputChannels / panelWidth, flushesSubnormals: true) {
      transformInput(0, $0, into: tiles.matrices.droppingPanels($0.lowerBound))
    }
    return tiles
  }

  private func transformInput(_ block: Int, _ panels: Range<Int>, into target: WinogradMatrices) {
    microkernels.transformInput(
      ImageTiles(grid, channels: inputChannels, tiles: plan.tiles(inBlock: block), panels: panels), of: input,
      into: target)
  }

  private func transformCotangent(_ block: Int, _ panels: Range<Int>, into target: WinogradMatrices) {
    microkernels.transformCotangent(
      ImageTiles(grid, channels: outputChannels, tiles: plan.tiles(inBlock: block), panels: panels), of: cotangent,
      into: target)
  }

  /// Multiplies the transpose of a block's input tiles by its cotangent tiles, separately for each frequency.
  /// - Parameter frequencies: the frequencies to multiply, or `nil` for all of them.
  private func multiply(
    _ block: Int, frequencies: Range<Int>? = nil, _ inputTiles: WinogradMatrices, _ channels: Range<Int>,
    _ cotangentTiles: WinogradMatrices, _ panelCount: Int, into sums: WinogradMatrices, accumulates: Bool
  ) {
    let frequencies = frequencies ?? 0..<grid.tile.frequencyCount
    let first = frequencies.lowerBound
    var product = PanelProduct(
      rows: panelWidth, panels: panelCount,
      .init(
        inputTiles.panel(channels.lowerBound / panelWidth, frequency: first), rowStride: 1,
        runLength: plan.tiles(inBlock: block).count, innerStride: panelWidth),
      .init(cotangentTiles.panel(0, frequency: first), rowStride: panelWidth, panelStride: cotangentTiles.panelStride),
      into: .init(sums.panel(0, frequency: first), rowStride: panelWidth, panelStride: sums.panelStride),
      accumulates: accumulates)
    product.batch = .init(
      count: frequencies.count, leftStride: inputTiles.frequencyStride, rightStride: cotangentTiles.frequencyStride,
      resultStride: sums.frequencyStride)
    // Each panel of input channels has a product of its own.
    product.nestedBatch = .init(
      count: channels.count / panelWidth, leftStride: inputTiles.panelStride, rightStride: 0,
      resultStride: panelWidth * panelWidth)
    microkernels.multiply(product)
  }

  private func storeGradient(_ channels: Range<Int>, _ panels: Range<Int>, _ sums: WinogradMatrices) {
    microkernels.transformWeightGradient(
      WeightPanels(
        gradient.pointer, inputChannels: inputChannels, outputChannels: outputChannels, rows: channels, panels: panels),
      from: sums)
  }

  private func storeGradientInParallel(_ sums: WinogradMatrices) {
    Threads.parallelFor(outputChannels / panelWidth, flushesSubnormals: true) {
      storeGradient(0..<inputChannels, $0, sums.droppingPanels($0.lowerBound))
    }
  }
}
