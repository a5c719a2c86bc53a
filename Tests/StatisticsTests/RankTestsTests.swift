import Statistics
import Testing

@Suite struct MannWhitneyTests {
  struct Case: Decodable {
    var name: String
    var a: GoldenSample
    var b: GoldenSample
    var u: Double
    var p: Double
    var rankBiserial: Double?
    var cles: Double?
  }

  @Test func `results match SciPy`() throws {
    for golden in try GoldenFile<Case>.load("mann_whitney") {
      let a = golden.a.values
      let b = golden.b.values
      let result = try mannWhitney(a, b)
      #expect(result.u == golden.u, "\(golden.name)")
      #expect(isClose(result.p, golden.p, relative: 1e-11), "\(golden.name): p \(result.p), SciPy \(golden.p)")
    }
  }

  @Test func `effect sizes match pingouin`() throws {
    for golden in try GoldenFile<Case>.load("mann_whitney") {
      let a = golden.a.values
      let b = golden.b.values
      if let expected = golden.rankBiserial {
        #expect(isClose(try compareGroups(b, a).rankBiserial, expected, absolute: 1e-14), "\(golden.name)")
      }
      if let expected = golden.cles {
        #expect(isClose(try compareGroups(b, a).commonLanguage, expected), "\(golden.name)")
      }
    }
  }

  /// 3.2e-9 for 25 and 23 models and 9.9e-9 for 23 and 22, with all values of one group below the other's.
  @Test func `p-values match the paper's`() throws {
    let first = try mannWhitney((0..<25).map(Double.init), (100..<123).map(Double.init))
    #expect(first.u == 0 && isClose(first.p, 3.2e-9, relative: 0.02))
    let second = try mannWhitney((0..<23).map(Double.init), (100..<122).map(Double.init))
    #expect(second.u == 0 && isClose(second.p, 9.9e-9, relative: 0.01))
  }

  /// Enumerates all assignments of ranks to the first sample.
  @Test(arguments: [(1, 1), (1, 6), (2, 3), (4, 4), (3, 7), (7, 3), (5, 6)])
  func `exact p-values match enumeration`(sizes: (Int, Int)) throws {
    let count = sizes.0
    let total = sizes.0 + sizes.1
    let subsets = (0..<(1 << total)).filter { $0.nonzeroBitCount == count }
    let pairs = Double(sizes.0 * sizes.1)
    let distances = subsets.map { subset in
      let ranks = (0..<total).filter { subset & (1 << $0) != 0 }
      return abs(Double(ranks.reduce(0, +) - count * (count - 1) / 2) - pairs / 2)
    }
    for (subset, distance) in zip(subsets, distances) {
      let a = (0..<total).filter { subset & (1 << $0) != 0 }.map(Double.init)
      let b = (0..<total).filter { subset & (1 << $0) == 0 }.map(Double.init)
      let expected = Double(distances.count { $0 >= distance }) / Double(subsets.count)
      #expect(isClose(try mannWhitney(a, b).p, expected))
    }
  }

  @Test func `swapping the samples mirrors U`() throws {
    let a = Recipe(count: 30, seed: 1, levels: 8).values()
    let b = Recipe(count: 41, seed: 2, levels: 8).values()
    let forward = try mannWhitney(a, b)
    let backward = try mannWhitney(b, a)
    #expect(forward.u + backward.u == 30 * 41)
    #expect(forward.p == backward.p)
  }

  @Test func `invalid samples throw`() {
    #expect(throws: StatisticsError("first sample", .tooFew(needed: 1, found: 0))) { try mannWhitney([], [1]) }
    #expect(throws: StatisticsError("second sample", .tooFew(needed: 1, found: 0))) { try mannWhitney([1], []) }
    #expect(throws: StatisticsError("second sample", .notANumber(position: 1))) { try mannWhitney([1], [.nan]) }
  }
}

@Suite struct SignedRankTests {
  struct Case: Decodable {
    var name: String
    var differences: GoldenSample
    var p: Double
  }

  @Test func `results match SciPy`() throws {
    for golden in try GoldenFile<Case>.load("signed_rank") {
      let p = try wilcoxonSignedRank(golden.differences.values)
      #expect(isClose(p, golden.p, relative: 1e-11), "\(golden.name): p \(p), SciPy \(golden.p)")
    }
  }

  /// Enumerates all assignments of signs.
  @Test(arguments: [[1.0, 2, 3, 4, 5], [1, 1, 2, 3, 3, 3, 4], [0, 0, 1, 1, 2], [3, 1, 4, 1, 5, 9, 2, 6, 5, 3]])
  func `exact p-values match enumeration`(magnitudes: [Double]) throws {
    let signs = 0..<(1 << magnitudes.count)
    let samples = signs.map { sign in
      magnitudes.enumerated().map { sign & (1 << $0) == 0 ? $1 : -$1 }
    }
    // Twice the rank of each magnitude; zeros have none, and tied ones have their mean rank.
    let nonzero = magnitudes.filter { $0 != 0 }
    let ranks = magnitudes.map { magnitude in
      magnitude == 0 ? 0 : nonzero.count { $0 < magnitude } + nonzero.count { $0 <= magnitude } + 1
    }
    let statistics = samples.map { sample in
      let positive = zip(sample, ranks).reduce(0) { $1.0 > 0 ? $0 + $1.1 : $0 }
      return min(positive, ranks.reduce(0, +) - positive)
    }
    for (sample, statistic) in zip(samples, statistics) {
      let expected = Double(statistics.count { $0 <= statistic }) / Double(signs.count)
      #expect(isClose(try wilcoxonSignedRank(sample), expected))
    }
  }

  @Test func `negating the differences does not change the p-value`() throws {
    let differences = Recipe(count: 41, seed: 3, shift: 0.1, levels: 8).values()
    #expect(try wilcoxonSignedRank(differences) == wilcoxonSignedRank(differences.map { -$0 }))
  }

  @Test func `differences of 0 give a p-value of 1`() throws {
    for count in [1, 13, 14, 80] {
      #expect(try wilcoxonSignedRank([Double](repeating: 0, count: count)) == 1)
    }
  }

  @Test func `invalid samples throw`() {
    let empty = StatisticsError("differences", .tooFew(needed: 1, found: 0))
    let notANumber = StatisticsError("differences", .notANumber(position: 2))
    #expect(throws: empty) { try wilcoxonSignedRank([]) }
    #expect(throws: notANumber) { try wilcoxonSignedRank([1, .nan]) }
  }
}
