#if arch(x86_64)
  import Kernels
  import Microkernels
  import Microkernels16
  import Microkernels8
  import Randomness
  import Testing

  /// Tests that both register widths give identical results, so that a convolution does not depend on whether the CPU
  /// has AVX-512.
  @Suite(.enabled(if: InstructionSet.current == .avx512, "needs a CPU with AVX-512 that is not disabled"))
  struct WidthTests {
    private static let widths: [any MicrokernelSet.Type] = [
      Microkernels8.SIMDMicrokernels.self, Microkernels16.SIMDMicrokernels.self,
    ]

    /// The memory layouts of the left operand.
    enum Layout: CaseIterable {
      case rows, panels, transposedPanel, indirect

      func supports(rows: Int, inner: Int) -> Bool {
        switch self {
        case .rows: true
        case .transposedPanel: rows <= panelWidth
        case .panels, .indirect: inner.isMultiple(of: panelWidth)
        }
      }

      /// The offset of an element.
      func offset(_ row: Int, _ step: Int, rows: Int, inner: Int) -> Int {
        switch self {
        case .rows: row * inner + step
        case .panels: (step / panelWidth * rows + row) * panelWidth + step % panelWidth
        case .transposedPanel: step * panelWidth + row
        // The last row's last run comes first.
        case .indirect: ((rows - row) * inner / panelWidth - 1 - step / panelWidth) * panelWidth + step % panelWidth
        }
      }

      func withLeft(
        _ pointer: UnsafePointer<Float>, rows: Int, inner: Int, _ body: (PanelProduct.LeftOperand) -> Void
      ) {
        let runs = inner / panelWidth
        switch self {
        case .rows: body(.init(pointer, rowStride: inner, runLength: inner, innerStride: 1))
        case .panels:
          body(
            .init(
              pointer, rowStride: panelWidth, runs: runs, runStride: rows * panelWidth, runLength: panelWidth,
              innerStride: 1))
        case .transposedPanel: body(.init(pointer, rowStride: 1, runLength: inner, innerStride: panelWidth))
        case .indirect:
          let offsets = (0..<runs).flatMap { run in
            (0..<rows).map { offset($0, run * panelWidth, rows: rows, inner: inner) }
          }
          offsets.withUnsafeBufferPointer {
            body(.init(pointer, offsets: $0.baseAddress!, rows: rows, runs: runs, runLength: panelWidth))
          }
        }
      }
    }

    /// Rows and panels that are and are not multiples of the tiles of either width.
    @Test(arguments: [1, 4, 5, 6, 7, 8, 13, 14, 16, 22, 24, 40], [(1, 32), (2, 32), (3, 48), (4, 30), (5, 32)])
    func `products match the definition with either width`(rows: Int, size: (panels: Int, inner: Int)) {
      let (panels, inner) = size
      let left = randomBuffer(max(rows, panelWidth) * inner, seed: 1)
      let right = randomBuffer(panels * inner * panelWidth, seed: 2)
      for layout in Layout.allCases where layout.supports(rows: rows, inner: inner) {
        let results = Self.widths.map { width in
          let result = randomBuffer(panels * rows * panelWidth, seed: 3)
          layout.withLeft(left.pointer, rows: rows, inner: inner) { left in
            for accumulates in [false, true] {
              width.multiply(
                PanelProduct(
                  rows: rows, panels: panels, left,
                  .init(right.pointer, rowStride: panelWidth, panelStride: inner * panelWidth),
                  into: .init(result.pointer, rowStride: panelWidth, panelStride: rows * panelWidth),
                  accumulates: accumulates))
            }
          }
          return result.array
        }
        #expect(results[0] == results[1])
        for (index, value) in results[0].enumerated() {
          let (panel, row) = (index / panelWidth).quotientAndRemainder(dividingBy: rows)
          let expected = (0..<inner).reduce(0.0) { sum, step in
            sum + Double(left[layout.offset(row, step, rows: rows, inner: inner)])
              * Double(right[(panel * inner + step) * panelWidth + index % panelWidth])
          }
          #expect(abs(Double(value) - 2 * expected) < 1e-4)
        }
      }
    }

    /// Images with tiles of their own, and images that share tiles vertically or in both directions.
    @Test(
      arguments: [(7, 9, false), (8, 8, false), (13, 6, true), (26, 5, false), (14, 16, true)],
      [(3, TileSize.four), (4, .four), (3, .six), (4, .six)])
    func `transforms of images are identical with either width`(
      size: (height: Int, width: Int, isPooled: Bool), batch: (count: Int, tile: TileSize)
    ) {
      let (height, width, isPooled) = size
      let (batch, tile) = batch
      let channels = 48
      let grid = TileGrid(tile, batch: batch, height: height, width: width, isPooled: isPooled)
      let tiles = ImageTiles(grid, channels: channels, tiles: 0..<grid.count, panels: 0..<channels / panelWidth)
      let image = randomBuffer(batch * height * width * channels, seed: 4)
      let bias = randomBuffer(channels, seed: 5)
      let results = Self.widths.map { microkernels in
        let count = WinogradMatrices.count(tile, rows: grid.count, panels: channels / panelWidth)
        let buffers = (0..<2).map { _ in Buffer(repeating: 0, count: count) }
        let matrices = buffers.map {
          WinogradMatrices($0.pointer, tile, rows: grid.count, panels: channels / panelWidth)
        }
        microkernels.transformInput(tiles, of: image.pointer, into: matrices[0])
        microkernels.transformCotangent(tiles, of: image.pointer, into: matrices[1])
        let full = Buffer(repeating: 0, count: image.count)
        microkernels.transformOutput(tiles, from: matrices[0], into: full.pointer, .biasRelu(bias.pointer))
        let pooled = (0..<2).map { _ in Buffer(repeating: 0, count: batch * (height / 2) * (width / 2) * channels) }
        microkernels.transformPooledOutput(
          tiles, from: matrices[0], into: pooled[0].pointer, indices: pooled[1].pointer, .identity)
        return (buffers + [full] + pooled).map(\.array)
      }
      #expect(results[0] == results[1])
      #expect(results[0].allSatisfy { $0.contains { $0 != 0 } })
    }

    @Test(arguments: TileSize.allCases) func `transforms of weights are identical with either width`(tile: TileSize) {
      let rows = 16
      let channels = 48
      let weights = randomBuffer(9 * rows * channels, seed: 6)
      let results = Self.widths.map { microkernels in
        let buffer = Buffer(repeating: 0, count: WinogradMatrices.count(tile, rows: rows, panels: 2))
        let matrices = WinogradMatrices(buffer.pointer, tile, rows: rows, panels: 2)
        microkernels.transformWeights(
          WeightPanels(weights.pointer, inputChannels: rows, outputChannels: channels, rows: 0..<rows, panels: 1..<3),
          into: matrices
        )
        let gradient = Buffer(repeating: 0, count: weights.count)
        microkernels.transformWeightGradient(
          WeightPanels(gradient.pointer, inputChannels: rows, outputChannels: channels, rows: 0..<rows, panels: 1..<3),
          from: matrices)
        return [buffer.array, gradient.array]
      }
      #expect(results[0] == results[1])
      #expect(results[0].allSatisfy { $0.contains { $0 != 0 } })
    }

    @Test(arguments: [1, 8, 15, 16, 77]) func `functions of exponentials are identical with either width`(count: Int) {
      let x = ElementWise.affine(randomBuffer(count, seed: 7), scale: 20, offset: 0)
      let functions: [ExponentialFunction] = [
        .exponential(offset: 0.5), .sigmoid, .gelu, .geluDerivative, .normalDensity(polynomial: [-1, 0, 2]),
      ]
      for function in functions {
        let results = Self.widths.map { microkernels in
          // The result replaces the factors.
          let result = randomBuffer(count, seed: 8)
          microkernels.map(function, x.pointer, times: result.pointer, into: result.pointer, count: count)
          return result.array
        }
        #expect(results[0] == results[1])
        #expect(results[0].contains { $0 != 0 })
      }
    }

    private func randomBuffer(_ count: Int, seed: UInt64) -> Buffer {
      var random = RandomGenerator(seed: seed)
      return Buffer((0..<count).map { _ in Float(random.uniform(in: -1...1)) })
    }
  }
#endif
