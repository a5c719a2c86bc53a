import Statistics
import Testing

@Suite struct RateTests {
  struct Case: Decodable {
    var a: [Int]
    var b: [Int]
    var confidence: Double
    var lower: Double
    var upper: Double
    var differenceLower: Double
    var differenceUpper: Double
  }

  @Test func `results match statsmodels`() throws {
    for golden in try GoldenFile<Case>.load("rates") {
      let a = try rateInterval(golden.a[0], of: golden.a[1], confidence: golden.confidence)
      let b = try rateInterval(golden.b[0], of: golden.b[1], confidence: golden.confidence)
      let drop = try #require(Drop(from: a.estimate, to: b.estimate))
      let difference = try #require(drop.interval)
      for (value, expected) in [
        (a.interval.lower, golden.lower), (a.interval.upper, golden.upper),
        (difference.lower, golden.differenceLower), (difference.upper, golden.differenceUpper),
      ] {
        #expect(isClose(value, expected, absolute: 1e-15), "\(golden.a), \(golden.b): \(value), golden \(expected)")
      }
      #expect(drop.size == a.rate - b.rate)
    }
  }

  @Test func `intervals stay within 0 and 1`() throws {
    for total in [1, 2, 12, 1_000_000] {
      let none = try rateInterval(0, of: total).interval
      let all = try rateInterval(total, of: total).interval
      #expect(none.lower == 0 && 0 < none.upper && none.upper < 1)
      #expect(all.upper == 1 && 0 < all.lower && all.lower < 1)
      #expect(isClose(none.upper, 1 - all.lower, absolute: 1e-15))
      let drop = Drop(from: Estimate(value: 1, interval: all), to: Estimate(value: 0, interval: none))
      let difference = try #require(drop?.interval)
      #expect(-1 <= difference.lower && difference.upper <= 1)
    }
  }

  @Test func `invalid counts throw`() {
    #expect(throws: StatisticsError("trials", .tooFew(needed: 1, found: 0))) { try rateInterval(0, of: 0) }
    for wrong in [-1, 4] {
      #expect(throws: StatisticsError("events", .unexpected(expected: "a count from 0 to 3", found: "\(wrong)"))) {
        try rateInterval(wrong, of: 3)
      }
    }
    #expect(throws: StatisticsError.self) { try rateInterval(1, of: 3, confidence: 1) }
  }
}
