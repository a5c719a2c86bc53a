import Microkernels

/// The division of a Winograd convolution into blocks of tiles, and of panels of 16 channels, that fit the caches.
///
/// Small weights are transformed as a whole, and the tiles are processed in small blocks. Large weights, or those whose
/// transform is more than twice as large as the input's, are also divided: each block of them is transformed, and
/// multiplied by a large block of tiles while it is in the cache.
struct WinogradPlan {
  let grid: TileGrid
  let tilesPerBlock: Int
  let panelsPerBlock: Int

  /// The number of input channels per block. A block has all channels, unless the weights are large and a single block
  /// holds all tiles.
  let inputChannelsPerBlock: Int

  private let inputChannels: Int

  /// The number of panels of output channels.
  private let panelCount: Int

  private init(_ grid: TileGrid, inputChannels: Int, panelCount: Int, tilesPerBlockForSmallWeights: Int) {
    self.grid = grid
    self.inputChannels = inputChannels
    self.panelCount = panelCount
    // These are the sizes of the transformed weights and the transformed input, in floats.
    let weightSize = WinogradMatrices.count(grid.tile, rows: inputChannels, panels: panelCount)
    let inputSize = WinogradMatrices.count(grid.tile, rows: grid.count, panels: inputChannels / panelWidth)
    let hasSmallWeights = weightSize <= Self.maxSizeOfSmallWeights && weightSize <= 2 * inputSize
    tilesPerBlock = min(grid.count, hasSmallWeights ? tilesPerBlockForSmallWeights : Self.tilesPerBlockForLargeWeights)
    panelsPerBlock = hasSmallWeights ? panelCount : min(panelCount, Self.panelsPerBlockForLargeWeights)
    if hasSmallWeights || tilesPerBlock < grid.count {
      inputChannelsPerBlock = inputChannels
    } else {
      inputChannelsPerBlock = min(inputChannels, Self.inputChannelsPerBlockForLargeWeights)
    }
  }

  /// Returns the plan for products of tiles with weights.
  ///
  /// A block's tiles and products fit the second-level cache. Weights that do not fit beside them are loaded from
  /// memory for every block. This is too slow if fewer than 24 tiles fit: a block then has 72 tiles, although these
  /// exceed the cache.
  static func convolution(_ grid: TileGrid, inputChannels: Int, outputChannels: Int) -> WinogradPlan {
    let areWeightsCached = grid.tile.frequencyCount * inputChannels * outputChannels <= maxSizeOfCachedWeights
    let blockSize = areWeightsCached ? blockSizeWithCachedWeights : blockSizeWithStreamedWeights
    // The number of tiles is rounded down to a multiple of four, since the microkernels are fastest with four or six
    // tiles at a time.
    let fittingTiles = blockSize / (grid.tile.frequencyCount * (inputChannels + outputChannels)) / 4 * 4
    let tilesPerBlock =
      if areWeightsCached {
        max(8, fittingTiles)
      } else {
        fittingTiles >= 24 ? fittingTiles : 72
      }
    return WinogradPlan(
      grid, inputChannels: inputChannels, panelCount: outputChannels / panelWidth,
      tilesPerBlockForSmallWeights: tilesPerBlock)
  }

  /// Returns the plan for products of input tiles with tiles of the cotangent, the loss's gradient with respect to the
  /// output. The sums of these products are as large as the weights, and are read and written once per block, so the
  /// number of tiles per block grows with the number of channels.
  static func weightGradient(_ grid: TileGrid, inputChannels: Int, outputChannels: Int) -> WinogradPlan {
    let tiles = (inputChannels + outputChannels) * 3 / 16
    return WinogradPlan(
      grid, inputChannels: inputChannels, panelCount: outputChannels / panelWidth,
      tilesPerBlockForSmallWeights: max(24, tiles / 8 * 8))
  }

  /// The maximum size of weights that count as small, in floats. These 12 MiB hold up to 256 x 256 channels with 4 x 4
  /// tiles, and 128 x 256 with 6 x 6.
  private static let maxSizeOfSmallWeights = 3 << 20

  /// The maximum size of weights that fit beside a block in the second-level cache, in floats. These 640 KiB hold up to
  /// 64 x 64 channels with 4 x 4 tiles.
  private static let maxSizeOfCachedWeights = 5 << 15

  /// The size of a block, in floats: 320 KiB beside cached weights, and 1 MiB if the weights stream through the cache.
  private static let blockSizeWithCachedWeights = 5 << 14

  private static let blockSizeWithStreamedWeights = 1 << 18

  /// The number of tiles per block if the weights are large. For 512 channels, the transformed tiles take 19 MB, which
  /// fit the third-level cache.
  private static let tilesPerBlockForLargeWeights = 264

  /// The number of panels per block if the weights are large: as many as the AVX-512 microkernels multiply at once.
  private static let panelsPerBlockForLargeWeights = 4

  /// The number of input channels per block if the weights are large. It is so small that the block and its products
  /// stay in the second-level cache. For 512 x 512 channels, blocks of one panel and all input channels took 1.4 times
  /// as long on an Intel Xeon (Skylake).
  private static let inputChannelsPerBlockForLargeWeights = 64

  var tileBlockCount: Int { (grid.count + tilesPerBlock - 1) / tilesPerBlock }

  /// The number of blocks of output channels. It is 1 if the weights are small or have few output channels.
  var panelBlockCount: Int { (panelCount + panelsPerBlock - 1) / panelsPerBlock }

  var inputChannelBlocks: [Range<Int>] {
    stride(from: 0, to: inputChannels, by: inputChannelsPerBlock).map {
      $0..<min(inputChannels, $0 + inputChannelsPerBlock)
    }
  }

  func tiles(inBlock block: Int) -> Range<Int> {
    block * tilesPerBlock..<min(grid.count, (block + 1) * tilesPerBlock)
  }

  func panels(inBlock block: Int) -> Range<Int> {
    block * panelsPerBlock..<min(panelCount, (block + 1) * panelsPerBlock)
  }
}

extension ConvolutionShape {
  /// Returns the grid of tiles for this convolution. Tiles are 4 x 4, unless 6 x 6 tiles save at least an eighth of the
  /// multiplications and were measured to be faster for these numbers of channels.
  ///
  /// The limits of `channelPairs` (input channels x output channels) were measured with a convolution and its two
  /// gradients, for batches of 8 and 16, with AVX-512 and AVX2. Relative to 4 x 4 tiles, 6 x 6 tiles took:
  /// - 0.92 to 0.98 of the time for 16 x 32 channels: the weights stay in the second-level cache.
  /// - 1.0 to 1.16 from 32 x 64 to 128 x 128 channels: the larger transform leaves less room in the cache.
  /// - 0.82 to 0.88 for 128 x 256 and 256 x 256 channels: the weights never stay in the cache.
  /// - 1.03 to 1.08 for more channels: the weights are loaded for few tiles at a time.
  func tileGrid(isPooled: Bool) -> TileGrid {
    let four = TileGrid(.four, batch: batch, height: height, width: width, isPooled: isPooled)
    let channelPairs = inputChannels * outputChannels
    let hasFewChannels = channelPairs < 32 * 64
    let hasManyChannels = channelPairs > 128 * 128 && channelPairs <= 256 * 256
    guard hasFewChannels || hasManyChannels else { return four }
    let six = TileGrid(.six, batch: batch, height: height, width: width, isPooled: isPooled)
    return 8 * six.multiplications <= 7 * four.multiplications ? six : four
  }
}

extension TileGrid {
  /// The number of multiplications per pair of an input channel and an output channel.
  fileprivate var multiplications: Int { count * tile.frequencyCount }
}
