import Search
import Testing

@Suite struct RandomSamplerTests {
  @Test func `coordinates are uniform and independent`() {
    let sampler = RandomSampler(dimensions: 3, seed: 7)
    let points = (0..<20_000).map { sampler.point($0) }
    #expect(points.allSatisfy { $0.allSatisfy { (0..<1).contains($0) } })
    for axis in 0..<3 {
      // Four standard errors of the mean, of the second moment and of the covariance of uniform numbers.
      let mean = points.reduce(0) { $0 + $1[axis] - 0.5 } / 20_000
      let square = points.reduce(0) { $0 + $1[axis] * $1[axis] - 1.0 / 3 } / 20_000
      let next = points.reduce(0) { $0 + ($1[axis] - 0.5) * ($1[(axis + 1) % 3] - 0.5) } / 20_000
      let lagged = zip(points, points.dropFirst()).reduce(0) { $0 + ($1.0[axis] - 0.5) * ($1.1[axis] - 0.5) } / 20_000
      #expect(abs(mean) < 0.0082 && abs(square) < 0.0085 && abs(next) < 0.0024 && abs(lagged) < 0.0024)
    }
  }

  @Test func `seed and index determine the point`() {
    let first = RandomSampler(dimensions: 2, seed: 1)
    let second = RandomSampler(dimensions: 2, seed: 2)
    #expect(first.point(5) == RandomSampler(dimensions: 2, seed: 1).point(5))
    #expect(first.point(5) != first.point(6) && first.point(5) != second.point(5) && first.point(6) != second.point(5))
    #expect(first.point(.max) != first.point(.min))
  }
}

@Suite struct SobolSamplerTests {
  struct Case: Decodable {
    var index: Int

    /// Coordinates times 2^30.
    var numerators: [Double]
  }

  @Test func `results match SciPy`() throws {
    let sampler = SobolSampler(dimensions: 2, seed: nil)
    for golden in try GoldenFile<Case>.load("sobol") {
      #expect(sampler.point(golden.index).map { $0 * 0x1p30 } == golden.numerators, "point \(golden.index)")
    }
  }

  /// `scipy.stats.qmc.Sobol(16, scramble=False).random(101)[100] * 128`
  @Test func `all 16 dimensions match SciPy`() {
    let expected: [Double] = [53, 33, 99, 93, 113, 95, 3, 61, 81, 89, 59, 87, 61, 109, 41, 63]
    #expect(SobolSampler(dimensions: 16, seed: nil).point(100).map { $0 * 128 } == expected)
  }

  /// The two dimensions are a (0, 2)-sequence: each 2^-a x 2^-b rectangle contains one of 2^(a + b) consecutive points,
  /// with and without scrambling.
  @Test(arguments: [nil, 1, 2, 3]) func `each elementary rectangle contains one point`(seed: UInt64?) {
    let sampler = SobolSampler(dimensions: 2, seed: seed)
    for first in [0, 64, 1024] {
      let points = (first..<first + 64).map { sampler.point($0) }
      for split in 0...6 {
        let columns = Double(1 << split)
        let rows = Double(1 << (6 - split))
        let cells = Set(points.map { [($0[0] * columns).rounded(.down), ($0[1] * rows).rounded(.down)] })
        #expect(cells.count == 64)
      }
    }
  }

  /// Moments of one point over many seeds.
  @Test func `scrambled points are uniform over seeds`() {
    let points = (0..<4000).map { SobolSampler(dimensions: 2, seed: $0).point(3) }
    for axis in 0..<2 {
      #expect(abs(points.reduce(0) { $0 + $1[axis] - 0.5 } / 4000) < 0.019)
      #expect(abs(points.reduce(0) { $0 + $1[axis] * $1[axis] - 1.0 / 3 } / 4000) < 0.019)
    }
    #expect(abs(points.reduce(0) { $0 + ($1[0] - 0.5) * ($1[1] - 0.5) } / 4000) < 0.0053)
  }

  @Test func `dimensions beyond the 16th leave the others as they are`() {
    let points = (0..<8).map(SobolSampler(dimensions: 20, seed: 1).point)
    #expect(points.map { Array($0.prefix(16)) } == (0..<8).map(SobolSampler(dimensions: 16, seed: 1).point))
    #expect(Set(points.flatMap { $0.dropFirst(16) }).count == 32)
  }

  @Test func `any index has a point`() {
    let sampler = SobolSampler(dimensions: 2, seed: 1)
    for index in [-1, Int.min, Int.max] {
      #expect(sampler.point(index).allSatisfy { (0..<1).contains($0) })
    }
  }
}
