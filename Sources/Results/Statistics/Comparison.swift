/// A comparison labeled with its metric, experiment and groups. Encodes as one flat JSON object.
package struct Comparison: Encodable, Sendable, Equatable {
  /// The name of the study's experiment; `nil` if the data do not come from a study.
  package var experiment: String?

  /// The metric, given by the name of its table column.
  package var metric: String

  package var a: String
  package var b: String
  package var statistics: GroupComparison

  /// The p-value after Holm's correction; `nil` until it is made.
  package var adjustedP: Double?

  package init(experiment: String?, metric: String, a: String, b: String, statistics: GroupComparison) {
    self.experiment = experiment
    self.metric = metric
    self.a = a
    self.b = b
    self.statistics = statistics
  }

  private enum CodingKeys: String, CodingKey {
    case experiment, metric, a, b
    case adjustedP = "p_holm"
  }

  package func encode(to encoder: any Encoder) throws {
    var container = encoder.container(keyedBy: CodingKeys.self)
    try container.encode(experiment, forKey: .experiment)
    try container.encode(metric, forKey: .metric)
    try container.encode(a, forKey: .a)
    try container.encode(b, forKey: .b)
    try container.encode(adjustedP, forKey: .adjustedP)
    try statistics.encode(to: encoder)
  }
}

/// Descriptive statistics, effect sizes and a significance test of two groups. All differences and effect sizes
/// describe group `b` relative to the baseline `a`. Undefined and non-finite statistics are `nil`, and null in JSON.
package struct GroupComparison: Codable, Sendable, Equatable {
  package enum Test: String, Codable, Sendable {
    /// Wilcoxon signed-rank test, for matched pairs.
    case signedRank = "wilcoxon_signed_rank"

    /// Mann-Whitney U test, for independent groups.
    case mannWhitney = "mann_whitney"
  }

  package var countA: Int
  package var countB: Int

  // Medians, quartiles, means and shifts are in the values' unit.
  package var medianA: Double?

  package var medianB: Double?
  package var lowerQuartileA: Double?
  package var upperQuartileA: Double?
  package var lowerQuartileB: Double?
  package var upperQuartileB: Double?
  package var meanA: Double?
  package var meanB: Double?

  /// The number of matched pairs; `nil` for independent groups.
  package var pairs: Int?

  package var test: Test

  /// The two-sided p-value, exact or asymptotic by SciPy's rule.
  package var p: Double

  /// Hodges-Lehmann estimate of the shift from `a` to `b`, or the center of the pairs' differences.
  package var shift: Double?

  /// Ends of the shift's 95 % confidence interval; `nil` for too few values.
  package var lowerShift: Double?

  package var upperShift: Double?

  /// The Mann-Whitney U of group `b`; see `MannWhitney.u`.
  package var u: Double

  /// Rank-biserial correlation (Cliff's delta), -1...1; positive if `b` tends to be higher.
  package var rankBiserial: Double

  /// Common-language effect size: probability that a value of `b` is higher than one of `a`.
  package var commonLanguage: Double

  /// Cohen's d with pooled standard deviation; `nil` if there is no variance or a value is infinite.
  package var cohenD: Double?

  /// Shapiro-Wilk test per group; `nil` for fewer than 3 or more than 5,000 values, and for constant or infinite ones.
  package var shapiroA: ShapiroWilk?

  package var shapiroB: ShapiroWilk?

  private enum CodingKeys: String, CodingKey {
    case countA = "n_a"
    case countB = "n_b"
    case medianA = "median_a"
    case medianB = "median_b"
    case lowerQuartileA = "q1_a"
    case upperQuartileA = "q3_a"
    case lowerQuartileB = "q1_b"
    case upperQuartileB = "q3_b"
    case meanA = "mean_a"
    case meanB = "mean_b"
    case pairs, test, p, shift
    case lowerShift = "shift_lower"
    case upperShift = "shift_upper"
    case u
    case rankBiserial = "rank_biserial"
    case commonLanguage = "cles"
    case cohenD = "cohen_d"
    case shapiroA = "shapiro_a"
    case shapiroB = "shapiro_b"
  }

  /// Encodes all keys, with null for `nil`, so that readers can rely on them.
  package func encode(to encoder: any Encoder) throws {
    var container = encoder.container(keyedBy: CodingKeys.self)
    try container.encode(countA, forKey: .countA)
    try container.encode(countB, forKey: .countB)
    try container.encode(pairs, forKey: .pairs)
    try container.encode(test, forKey: .test)
    let numbers: KeyValuePairs<CodingKeys, Double?> = [
      .medianA: medianA, .medianB: medianB, .lowerQuartileA: lowerQuartileA, .upperQuartileA: upperQuartileA,
      .lowerQuartileB: lowerQuartileB, .upperQuartileB: upperQuartileB, .meanA: meanA, .meanB: meanB, .p: p,
      .shift: shift, .lowerShift: lowerShift, .upperShift: upperShift, .u: u, .rankBiserial: rankBiserial,
      .commonLanguage: commonLanguage, .cohenD: cohenD,
    ]
    for (key, number) in numbers {
      try container.encode(number, forKey: key)
    }
    try container.encode(shapiroA, forKey: .shapiroA)
    try container.encode(shapiroB, forKey: .shapiroB)
  }
}

/// The smallest p-value that the signed-rank test (matched) or the Mann-Whitney test can reach with these sample sizes.
/// `nil` if the samples are so large that the tests are not exact; the smallest p-value is then negligible.
package func smallestPossibleP(_ counts: (Int, Int), isMatched: Bool) -> Double? {
  let smaller = min(counts.0, counts.1)
  let larger = max(counts.0, counts.1)
  // Of the 2^n equally likely ways to assign signs to n differences, two are the most extreme.
  if isMatched { return smaller <= 50 ? 2 / Double(1 << smaller) : nil }
  if smaller == 0 { return 1 }
  guard (1...8).contains(smaller) else { return nil }
  // Of the equally likely ways to assign the pooled values to the groups, two are the most extreme.
  return (1...smaller).reduce(2) { $0 * Double($1) / Double(larger + $1) }
}

/// Compares group `b` with the baseline `a`: the Wilcoxon signed-rank test for matched pairs, the Mann-Whitney test
/// otherwise. Infinite values count in ranks and medians; statistics that they leave undefined are `nil`.
/// - Parameter pairs: matched values of `a` and `b`; empty for independent groups.
package func compareGroups(_ a: [Double], _ b: [Double], pairs: [(Double, Double)] = []) throws -> GroupComparison {
  try requireNumbers(a, called: SampleName.first)
  try requireNumbers(b, called: SampleName.second)
  let quartilesA = try quartiles(a)
  let quartilesB = try quartiles(b)
  // `b` comes first, since U and the effect sizes describe `b` relative to `a`.
  let independentTest = try mannWhitney(b, a)
  let commonLanguage = independentTest.u / Double(a.count * b.count)
  let differences = pairedDifferences(pairs)
  let isMatched = !pairs.isEmpty
  // Both groups are valid here, so an error only means that this statistic is undefined for them.
  let hodgesLehmann = isMatched ? try? hodgesLehmannPaired(differences) : try? hodgesLehmannShift(b, a)

  func finite(_ value: Double) -> Double? {
    value.isFinite ? value : nil
  }

  return GroupComparison(
    countA: a.count, countB: b.count,
    medianA: finite(quartilesA.median), medianB: finite(quartilesB.median),
    lowerQuartileA: finite(quartilesA.lower), upperQuartileA: finite(quartilesA.upper),
    lowerQuartileB: finite(quartilesB.lower), upperQuartileB: finite(quartilesB.upper),
    meanA: finite(try mean(a)), meanB: finite(try mean(b)),
    pairs: isMatched ? pairs.count : nil, test: isMatched ? .signedRank : .mannWhitney,
    p: isMatched ? try wilcoxonSignedRank(differences) : independentTest.p,
    shift: hodgesLehmann?.value, lowerShift: hodgesLehmann?.interval?.lower, upperShift: hodgesLehmann?.interval?.upper,
    u: independentTest.u, rankBiserial: 2 * commonLanguage - 1, commonLanguage: commonLanguage,
    cohenD: (try? cohenD(b, a)).flatMap(finite), shapiroA: try? shapiroWilk(a), shapiroB: try? shapiroWilk(b))
}

/// Adjusts p-values for multiple testing, controlling the family-wise error rate (Holm, Scandinavian Journal of
/// Statistics 6, 1979). The smallest of m p-values is multiplied by m, the next by m - 1, and so on. Each adjusted
/// value is then raised to at least the previous adjusted value, and capped at 1. The result has the order of the
/// input.
/// - Parameter pValues: `nil` stands for a test that wasn't done; it stays `nil` and doesn't count in m.
package func holm(_ pValues: [Double?]) throws -> [Double?] {
  for case let p? in pValues where !(0...1).contains(p) {
    throw StatisticsError("p-values", .unexpected(expected: "numbers from 0 to 1", found: "\(p)"))
  }
  let family = pValues.enumerated().compactMap { index, p in p.map { (index: index, p: $0) } }.sorted { $0.p < $1.p }
  var adjusted = [Double?](repeating: nil, count: pValues.count)
  var highest = 0.0
  for (rank, test) in family.enumerated() {
    highest = max(highest, min(test.p * Double(family.count - rank), 1))
    adjusted[test.index] = highest
  }
  return adjusted
}
