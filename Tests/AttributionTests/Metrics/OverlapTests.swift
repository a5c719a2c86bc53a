import Attribution
import Testing

/// Intersection over union, its threshold, and the pointing game.
@Suite struct OverlapTests {
  private let same = BilinearUpsampling(rows: 2, columns: 3, height: 2, width: 3)

  private static let undefined: [[Float]] = [
    [0, 0, 0, 0, 0, 0], [-1, -2, -3, -4, -5, -6], [.nan, 1, 0, 0, 0, 0], [.infinity, 1, 0, 0, 0, 0],
  ]

  @Test func `map is divided by its maximum`() throws {
    let map = try #require(UpsampledMap([1, -2, 4, 0, 2, 3], upsampling: same))
    #expect(map.pixels == [0.25, 0, 1, 0, 0.5, 0.75])
  }

  @Test(arguments: undefined) func `map is nil without positive finite values`(values: [Float]) {
    #expect(UpsampledMap(values, upsampling: same) == nil)
  }

  /// Computed by hand: at 0.5 the map has pixels 2, 4 and 5, the region 0, 2 and 5.
  @Test func `intersection over union at several thresholds`() throws {
    let map = try #require(UpsampledMap([1, -2, 4, 0, 2, 3], upsampling: same))
    let region = [true, false, true, false, false, true]
    let expected: [(Float, Double)] = [(0.25, 3.0 / 4), (0.5, 2.0 / 4), (0.6, 2.0 / 3), (0.75, 2.0 / 3), (1, 1.0 / 3)]
    for (threshold, overlap) in expected {
      #expect(map.intersectionOverUnion(with: region, threshold: threshold) == overlap)
    }
    let nothing = [Bool](repeating: false, count: 6)
    #expect(map.intersectionOverUnion(with: nothing, threshold: 0.5) == 0)
  }

  /// A single peak is never at the center of a pixel: after upsampling, its largest pixel is below the highest
  /// threshold.
  @Test func `peak between pixels does not reach the highest threshold`() throws {
    let upsampling = BilinearUpsampling(rows: 1, columns: 3, height: 2, width: 6)
    let map = try #require(UpsampledMap([0, 1, 0], upsampling: upsampling))
    let empty = [Bool](repeating: false, count: 12)
    #expect(map.intersectionOverUnion(with: empty, threshold: 1) == 0)
  }

  @Test func `tuner selects the threshold with the best mean overlap`() {
    var tuner = ThresholdTuner(candidates: [0.2, 0.5, 0.6, 1])
    #expect(tuner.best == nil)
    let regions = [[true, false, true, false, false, true], [false, false, true, false, false, false]]
    let maps: [[Float]] = [[1, -2, 4, 0, 2, 3], [0, 0, 9, 0, 5, 0]]
    for (map, region) in zip(maps, regions) {
      tuner.add(UpsampledMap(map, upsampling: same), region: region)
    }
    tuner.add(nil, region: regions[0])
    // (3/4 + 1/2) / 2, (2/4 + 1/2) / 2, (2/3 + 1) / 2, (1/3 + 1) / 2.
    #expect(tuner.best == 0.6)
  }

  @Test func `tuner selects the first of equal thresholds`() {
    var tuner = ThresholdTuner(candidates: [0.3, 0.9, 0.6])
    tuner.add(UpsampledMap([0, 1, 0, 0, 0, 0], upsampling: same), region: [false, true, false, false, false, false])
    #expect(tuner.best == 0.3)
    #expect(ThresholdTuner().candidates.count == 19)
  }

  @Test func `pointing game uses the first of equal maxima`() {
    let region = [false, false, true, false, true, false]

    func score(_ map: [Float]) -> Double? {
      Quantity.pointing.value?(MaskedHeatmap(UpsampledMap(map, upsampling: same), ImageMasks(inside: region)))
    }

    #expect(score([1, 2, 3, 0, 1, 2]) == 1)
    #expect(score([1, 4, 3, 0, 1, 2]) == 0)
    #expect(score([0, 1, 2, 0, 2, 2]) == 1)
    #expect(score([0, 2, 2, 0, 2, 2]) == 0)
  }

  /// Computed by `RelevanceRankAccuracy` of the Python package quantus 0.6.0.
  @Test func `relevance rank accuracy agrees with quantus`() throws {
    let upsampling = BilinearUpsampling(rows: 4, columns: 5, height: 4, width: 5)
    let map = try #require(UpsampledMap((0..<20).map { Float(7 * $0 % 20 + 1) }, upsampling: upsampling))
    let regions: [(Double, (Int) -> Bool)] = [
      (0.3, { $0 < 10 }), (0, { $0 % 3 == 0 }), (0.375, { $0 % 5 < 2 }), (0.42857143, { (2..<9).contains($0) }),
    ]
    for (expected, isInside) in regions {
      let heatmap = MaskedHeatmap(map, ImageMasks(inside: (0..<20).map(isInside)))
      #expect(abs(try #require(Quantity.rankAccuracy.value?(heatmap)) - expected) < 1e-8)
    }
  }

  @Test func `constant map has the rank accuracy of chance`() throws {
    let upsampling = BilinearUpsampling(rows: 4, columns: 5, height: 4, width: 5)
    let map = try #require(UpsampledMap(Array(repeating: 1, count: 20), upsampling: upsampling))
    let heatmap = MaskedHeatmap(map, ImageMasks(inside: (0..<20).map { $0 < 5 }))
    #expect(abs(try #require(Quantity.rankAccuracy.value?(heatmap)) - 0.25) < 1e-8)
  }

  @Test(arguments: [0, 7, 20, 47]) func `upsampled cell covers its own pixels`(cell: Int) throws {
    let upsampling = BilinearUpsampling(rows: 6, columns: 8, height: 105, width: 135)
    var values = [Float](repeating: -1, count: 48)
    values[cell] = 3
    let map = try #require(UpsampledMap(values, upsampling: upsampling))
    // The pixels whose centers are in the cell.
    let region = (0..<105 * 135).map { pixel in
      let row = (Double(pixel / 135) + 0.5) * 6 / 105
      let column = (Double(pixel % 135) + 0.5) * 8 / 135
      return Int(row) == cell / 8 && Int(column) == cell % 8
    }
    #expect(Quantity.pointing.value?(MaskedHeatmap(map, ImageMasks(inside: region))) == 1)
    let overlap = map.intersectionOverUnion(with: region, threshold: 0.5)
    // For an inner cell, the part of a square of side 1 in which (1 - |x|)(1 - |y|) is at least 0.5: 2 (1 - log 2).
    #expect(cell == 20 ? abs(overlap - 0.614) < 0.03 : overlap > 0.6)
  }
}
