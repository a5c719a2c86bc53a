import Attribution
import Autodiff
import Kernels
import Networks
import TestKit
import Testing

/// Checks that maps lie on the pixels that cause them.
@Suite struct MapAlignmentTests {
  private static let (height, width) = (100, 300)

  /// An image that is 1 in a square and 0 elsewhere.
  private func square(row: Int, column: Int, side: Int) -> [Float] {
    (0..<Self.height * Self.width).map { pixel in
      (row..<row + side).contains(pixel / Self.width) && (column..<column + side).contains(pixel % Self.width) ? 1 : 0
    }
  }

  /// The activations of a network that only blurs, since all its weights are equal, as a map over the image.
  private func response(of network: Network, to image: [Float]) throws -> UpsampledMap {
    let parameters = Parameters(
      network.parameterDeclarations.map { ($0.name, Tensor(repeating: $0.name.hasSuffix("bias") ? 0 : 0.1, $0.shape)) })
    let outputs = network(Tensor([1, Self.height, Self.width, 1], image), parameters)
    let geometry = outputs.mapGeometry(of: network.attributionLayers[0])
    let map = outputs.attributionActivations[0].sum(axes: [3]).array
    return try #require(UpsampledMap(map, upsampling: BilinearUpsampling(geometry)))
  }

  @Test(
    arguments: [
      ["conv 3x3x1 padding 1", "average 2", "average 2", "average 2", "conv 3x3x1 padding 1"],
      ["conv 7x7x1 stride 2 padding 3", "conv 3x3x1 stride 2 padding 1", "conv 3x3x1 stride 2 padding 1"],
      ["conv 5x5x1", "average 3", "conv 4x2x1 stride 2"],
    ], [36, 132, 252])
  func `center of the map is that of its cause`(layers: [String], column: Int) throws {
    let network = try Network.sequential(
      "blur", inputShape: [Self.height, Self.width, 1], layers: layers + ["dense 2"])
    let pixels = try response(of: network, to: square(row: 36, column: column, side: 24)).pixels

    func center(_ coordinate: (Int) -> Int) -> Float {
      pixels.indices.reduce(0) { $0 + pixels[$1] * (Float(coordinate($1)) + 0.5) } / pixels.reduce(0, +)
    }

    #expect(abs(center { $0 / Self.width } - 48) < 0.25)
    #expect(abs(center { $0 % Self.width } - Float(column + 12)) < 0.25)
  }

  /// The 6 x 18 cells cover only 96 x 288 of the pixels.
  @Test func `square has the same fraction of its map at the left and at the right`() throws {
    let network = Network.builtIn("compact", height: Self.height, width: Self.width)
    let fractions = try [64, 208].map { column in
      let image = square(row: 32, column: column, side: 32)
      return try response(of: network, to: image).fraction(in: image.map { $0 > 0 })
    }
    #expect(abs(fractions[0] - fractions[1]) < 1e-4)
  }

  @Test func `mask of a cell's pixels fills this cell alone`() throws {
    let network = Network.builtIn("compact", height: Self.height, width: Self.width)
    let downsampling = AreaDownsampling(try #require(network.mapGeometry(ofLayer: "conv5")))
    let cells = downsampling.downsample(square(row: 32, column: 256, side: 16))
    var expected = [Float](repeating: 0, count: 6 * 18)
    expected[2 * 18 + 16] = 1
    #expect(cells == expected)
  }

  /// The last cell has rows 80 to 99 and columns 272 to 299.
  @Test func `pixels beyond the last cell belong to it`() throws {
    let network = Network.builtIn("compact", height: Self.height, width: Self.width)
    let downsampling = AreaDownsampling(try #require(network.mapGeometry(ofLayer: "conv5")))
    let cells = downsampling.downsample(square(row: 96, column: 296, side: 4))
    #expect(cells.last == Float(16.0 / 560))
    #expect(cells.dropLast().allSatisfy { $0 == 0 })
  }

  /// Divides each pixel into 6 x 8 subpixels, each of which is in one cell, and adds them up.
  @Test func `pixel in several cells counts in each by its area`() {
    let mask = TensorRecipe([105, 135], seed: 1, scale: 0.5, shift: 0.5).values
    var sums = [Double](repeating: 0, count: 48)
    for y in 0..<630 {
      for x in 0..<1080 {
        sums[y / 105 * 8 + x / 135] += Double(mask[y / 6 * 135 + x / 8])
      }
    }
    let cells = AreaDownsampling(MapGeometry(height: 105, width: 135).resized(rows: 6, columns: 8)).downsample(mask)
    #expect(relativeError(cells, sums.map { $0 / 14_175 }) < 1e-6)
  }

  @Test(arguments: [(1, 1), (7, 9), (105, 135), (210, 270), (107, 1)])
  func `cells inside a region have exactly 1`(rows: Int, columns: Int) {
    let even = MapGeometry(height: 105, width: 135).resized(rows: rows, columns: columns)
    // The second geometry has cells that lie in the padding.
    for geometry in [even, even.sliding(Window(1, padding: 3))] {
      let cells = AreaDownsampling(geometry).downsample([Float](repeating: 1, count: 105 * 135))
      #expect(cells == [Float](repeating: 1, count: geometry.cellCount))
    }
  }
}
