import Foundation
import Statistics
import Testing

@Suite struct GroupComparisonTests {
  static let fields: Set<String> = [
    "n_a", "n_b", "median_a", "median_b", "q1_a", "q3_a", "q1_b", "q3_b", "mean_a", "mean_b", "pairs", "test", "p",
    "shift",
    "shift_lower", "shift_upper", "u", "rank_biserial", "cles", "cohen_d", "shapiro_a", "shapiro_b",
  ]

  func object(_ value: some Encodable) throws -> [String: Any] {
    let data = try JSONEncoder().encode(value)
    return try #require(try JSONSerialization.jsonObject(with: data) as? [String: Any])
  }

  @Test func `comparison contains the individual statistics`() throws {
    let a = Recipe(count: 25, seed: 1, scale: 0.2).values()
    let b = Recipe(count: 23, seed: 2, shift: 0.1).values()
    let comparison = try compareGroups(a, b)
    let test = try mannWhitney(b, a)
    #expect(comparison.countA == 25 && comparison.countB == 23)
    #expect(comparison.test == .mannWhitney && comparison.pairs == nil)
    #expect(comparison.u == test.u && comparison.p == test.p)
    let shift = try hodgesLehmannShift(b, a)
    #expect(comparison.shift == shift.value)
    #expect(comparison.lowerShift == shift.interval?.lower && comparison.upperShift == shift.interval?.upper)
    #expect(try comparison.medianA == median(a) && comparison.medianB == median(b))
    #expect(try comparison.meanA == mean(a) && comparison.meanB == mean(b))
    #expect(try comparison.lowerQuartileA == quartiles(a).lower && comparison.upperQuartileA == quartiles(a).upper)
    #expect(try comparison.lowerQuartileB == quartiles(b).lower && comparison.upperQuartileB == quartiles(b).upper)
    #expect(comparison.commonLanguage == test.u / (25 * 23))
    #expect(comparison.rankBiserial == 2 * comparison.commonLanguage - 1)
    #expect(try comparison.cohenD == cohenD(b, a))
    #expect(try comparison.shapiroA == shapiroWilk(a) && comparison.shapiroB == shapiroWilk(b))
  }

  @Test func `effects are those of the second group`() throws {
    let comparison = try compareGroups([1, 2, 3], [11, 12, 13.5])
    #expect(comparison.shift == 10 && comparison.commonLanguage == 1 && comparison.rankBiserial == 1)
    #expect(try #require(comparison.cohenD) > 0)
  }

  @Test func `matched pairs use the signed-rank test`() throws {
    let a = (0..<12).map { Double($0 * $0) }
    let differences = (0..<12).map { 0.5 + 0.01 * Double($0) }
    let b = zip(a, differences).map { $0 + $1 }
    let comparison = try compareGroups(a, b, pairs: Array(zip(a, b)))
    #expect(comparison.test == .signedRank && comparison.pairs == 12)
    // 2 of the 2^12 ways to give the differences their signs.
    #expect(isClose(comparison.p, 2 / 4096))
    #expect(smallestPossibleP((12, 12), isMatched: true) == comparison.p)
    #expect(isClose(try #require(comparison.shift), 0.555))
    #expect(try #require(comparison.lowerShift) > 0.5)
  }

  @Test(arguments: [(1, 1, 1), (3, 3, 0.1), (4, 4, 2.0 / 70), (2, 10, 2.0 / 66)])
  func `smallest possible p-value is reached`(first: Int, second: Int, p: Double) throws {
    let a = (0..<first).map(Double.init)
    let b = (0..<second).map { 100 + Double($0) }
    let comparison = try compareGroups(a, b)
    #expect(isClose(try #require(smallestPossibleP((first, second), isMatched: false)), p) && isClose(comparison.p, p))
  }

  @Test func `JSON has the documented keys`() throws {
    let statistics = try compareGroups([1, 2, 3.5], [4, 5, 6, 8])
    let object = try object(Comparison(experiment: "size", metric: "dice", a: "x", b: "y", statistics: statistics))
    #expect(Set(object.keys) == Self.fields.union(["experiment", "metric", "a", "b", "p_holm"]))
    #expect(object["experiment"] as? String == "size")
    #expect(object["n_b"] as? Int == 4)
    #expect(object["cles"] as? Double == 1)
    let shapiro = try #require(object["shapiro_a"] as? [String: Double])
    #expect(Set(shapiro.keys) == ["w", "p"])
  }

  @Test func `undefined statistics are null`() throws {
    let samples: [([Double], [Double])] = [
      ([1], [1]), ([2, 2, 2], [2, 2, 2]), ([1, 1, 1], [2, 2, 2]), ([.infinity, 1, 2], [-.infinity, .infinity, 5]),
      ([-.infinity, .infinity], [.infinity, .infinity]), ([1.7e308, -1.7e308, 1], [1.7e308, 1.7e308, 1.6e308]),
    ]
    for (a, b) in samples {
      let named = Comparison(experiment: nil, metric: "m", a: "a", b: "b", statistics: try compareGroups(a, b))
      // The encoder refuses NaN and infinities, so that an object is proof of there being none.
      let object = try object(named)
      #expect(Self.fields.isSubset(of: object.keys))
      #expect(object["experiment"] is NSNull)
    }
    let constant = try object(try compareGroups([2, 2, 2], [2, 2, 2]))
    #expect(constant["cohen_d"] is NSNull && constant["shapiro_a"] is NSNull && constant["shapiro_b"] is NSNull)
    #expect(constant["p"] as? Double == 1 && constant["cles"] as? Double == 0.5)
    let infinite = try object(try compareGroups([-.infinity, .infinity, 1], [1, 2, 3]))
    #expect(infinite["mean_a"] is NSNull && infinite["q1_a"] is NSNull && infinite["median_a"] as? Double == 1)
  }

  @Test func `errors name the invalid group`() {
    #expect(throws: StatisticsError("first sample", .tooFew(needed: 1, found: 0))) { try compareGroups([], [1]) }
    #expect(throws: StatisticsError("second sample", .notANumber(position: 2))) { try compareGroups([1], [1, .nan]) }
  }

  @Test func `errors are one line with the expected input`() {
    let problems: [StatisticsError.Problem] = [
      .tooFew(needed: 3, found: 1), .tooMany(limit: 5000, found: 6000), .notANumber(position: 2),
      .infinite(position: 3), .constant,
    ]
    for problem in problems {
      let text = StatisticsError("first sample", problem).description
      #expect(text.hasPrefix("first sample: expected ") && text.contains(", found ") && !text.contains("\n"))
    }
  }
}

@Suite struct HolmTests {
  struct Case: Decodable {
    var p: [Double]
    var adjusted: [Double]
  }

  @Test func `results match statsmodels`() throws {
    for golden in try GoldenFile<Case>.load("holm") {
      for (adjusted, expected) in zip(try holm(golden.p), golden.adjusted) {
        #expect(isClose(try #require(adjusted), expected), "\(golden.p)")
      }
    }
  }

  @Test func `comparisons without a p-value are not counted`() throws {
    #expect(try holm([nil, 0.01, nil, 0.03]) == [nil, 0.02, nil, 0.03])
    #expect(try holm([nil, nil]) == [nil, nil])
    #expect(try holm([]) == [])
  }

  @Test func `adjusted p-values are at least as large and keep their order`() throws {
    let pValues = Recipe(count: 60, seed: 4, shift: 0.5, levels: 16).values()
    let adjusted = try holm(pValues).compactMap { $0 }
    #expect(zip(pValues, adjusted).allSatisfy { $0 <= $1 && $1 <= 1 })
    for (p, q) in zip(pValues, adjusted) {
      #expect(zip(pValues, adjusted).allSatisfy { $0 < p ? $1 <= q : $0 == p ? $1 == q : $1 >= q })
    }
  }

  @Test func `invalid p-values throw`() {
    for wrong in [-0.1, 1.5, .nan, .infinity] {
      #expect(throws: StatisticsError("p-values", .unexpected(expected: "numbers from 0 to 1", found: "\(wrong)"))) {
        try holm([0.1, wrong])
      }
    }
  }
}
