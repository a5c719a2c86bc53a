import Statistics
import Testing

@Suite struct BootstrapTests {
  struct Case: Decodable {
    var name: String
    var statistic: String
    var sample: GoldenSample
    var count: Int
    var confidence: Double
    var seed: UInt64
    var estimate: Double
    var lower: Double?
    var upper: Double?
  }

  private func bootstrapMean(_ sample: [Double], _ resampling: Resampling) throws -> Estimate {
    try bootstrap(sample, resampling) {
      zip($0.values, $0.counts).reduce(0) { $0 + $1.0 * Double($1.1) } / Double($0.size)
    }
  }

  @Test func `intervals match SciPy on the same resamples`() throws {
    for golden in try GoldenFile<Case>.load("bootstrap_intervals") {
      let resampling = Resampling(count: golden.count, confidence: golden.confidence, seed: golden.seed)
      let result =
        try golden.statistic == "mean"
        ? bootstrapMean(golden.sample.values, resampling) : bootstrapMedian(golden.sample.values, resampling)
      #expect(isClose(result.value, golden.estimate, relative: 1e-12), "\(golden.name)")
      #expect((result.interval == nil) == (golden.lower == nil), "\(golden.name)")
      if let lower = golden.lower, let upper = golden.upper {
        let interval = try #require(result.interval)
        #expect(isClose(interval.lower, lower, relative: 1e-9), "\(golden.name): \(interval.lower), SciPy \(lower)")
        #expect(isClose(interval.upper, upper, relative: 1e-9), "\(golden.name): \(interval.upper), SciPy \(upper)")
      }
    }
  }

  @Test func `equal seeds give equal intervals`() throws {
    let sample = Recipe(count: 20, seed: 1).values()
    let first = try bootstrapMean(sample, Resampling(count: 500, seed: 7))
    #expect(try bootstrapMean(sample, Resampling(count: 500, seed: 7)) == first)
    #expect(try bootstrapMean(sample, Resampling(count: 500, seed: 8)) != first)
  }

  @Test func `results are independent of scale`() throws {
    let sample = Recipe(count: 12, seed: 1).values()
    let resampling = Resampling(count: 300)
    let expected = try #require(try bootstrapMedian(sample, resampling).interval)
    for scale in [0x1p900, 0x1p-900] {
      let interval = try #require(try bootstrapMedian(sample.map { $0 * scale }, resampling).interval)
      #expect(interval.lower == expected.lower * scale)
      #expect(interval.upper == expected.upper * scale)
    }
  }

  /// 400 samples of 30 values from a known distribution.
  @Test func `intervals have their nominal coverage`() throws {
    let covering = try (1...400).count { study in
      let sample = Recipe(count: 30, seed: study * 7919, terms: 4).values()
      let interval = try #require(try bootstrapMean(sample, Resampling(count: 600, seed: UInt64(study))).interval)
      return interval.lower <= 0 && 0 <= interval.upper
    }
    #expect((360...396).contains(covering), "\(covering) of 400")
  }

  @Test func `constant sample has no interval`() throws {
    #expect(try bootstrapMedian([2, 2, 2], Resampling(count: 200)) == Estimate(value: 2))
  }

  @Test func `invalid samples throw`() {
    #expect(throws: StatisticsError("sample", .tooFew(needed: 2, found: 1))) { try bootstrapMedian([1]) }
    #expect(throws: StatisticsError("sample", .infinite(position: 1))) { try bootstrapMedian([.infinity, 1]) }
    #expect(throws: StatisticsError("sample", .notANumber(position: 2))) { try bootstrapMedian([1, .nan]) }
    #expect(throws: StatisticsError("resamples", .unexpected(expected: "a count above 0", found: "0"))) {
      try bootstrapMedian([1, 2], Resampling(count: 0))
    }
    #expect(throws: StatisticsError.self) { try bootstrapMedian([1, 2], Resampling(confidence: 95)) }
  }
}
