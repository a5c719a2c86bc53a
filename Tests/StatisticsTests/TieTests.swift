import Statistics
import Testing

/// Accuracies are counts divided by the number of images: equal ones must stay tied after arithmetic, whatever their
/// unit.
@Suite struct TieTests {
  let baseline = [0.94, 0.98, 0.94, 0.94, 0.87, 0.84, 0.95, 0.96]
  let treated = [0.95, 1.00, 0.93, 0.93, 0.89, 0.87, 0.96, 0.98]

  /// 0.3 and a number that differs from it by a rounding error.
  let exact = 0.3

  let rounded = 0.1 + 0.2

  @Test func `signed-rank test ignores rounding errors`() throws {
    let fractions = try wilcoxonSignedRank(zip(treated, baseline).map { $0 - $1 })
    // 22 of the 2^8 assignments of signs have a statistic of at most 5.
    #expect(isClose(fractions, 22 / 256))
    #expect(
      try wilcoxonSignedRank(zip(treated, baseline).map { (100 * $0).rounded() - (100 * $1).rounded() }) == fractions)
  }

  @Test func `comparison of matched pairs is independent of the unit`() throws {
    func comparison(_ scale: Double) throws -> GroupComparison {
      let a = baseline.map { ($0 * scale).rounded() }
      let b = treated.map { ($0 * scale).rounded() }
      return try compareGroups(a, b, pairs: Array(zip(a, b)))
    }

    let fractions = try compareGroups(baseline, treated, pairs: Array(zip(baseline, treated)))
    for scale in [100.0, 10_000] {
      let other = try comparison(scale)
      #expect(fractions.p == other.p && fractions.rankBiserial == other.rankBiserial)
      #expect(isClose(try #require(fractions.lowerShift) * scale, try #require(other.lowerShift)))
    }
  }

  @Test func `differences of equal numbers are 0`() throws {
    #expect(pairedDifferences([(exact, rounded), (rounded, exact)]) == [0, 0])
    let differences = pairedDifferences([(0.94, 0.98), (0.85, 0.81)])
    #expect(differences[0] == -differences[1] && 0.98 - 0.94 != 0.85 - 0.81)
    // Large values elsewhere in the sample are no reason to ignore small differences.
    #expect(pairedDifferences([(1, 3), (1, 0x1p80)]) == [2, 0x1p80])
    let pairs = Array(repeating: (exact, rounded), count: 20)
    let comparison = try compareGroups(pairs.map(\.0), pairs.map(\.1), pairs: pairs)
    #expect(comparison.p == 1 && comparison.shift == 0 && comparison.lowerShift == 0)
  }

  @Test func `independent samples with rounding errors are tied`() throws {
    let a = Array(repeating: exact, count: 20)
    let b = Array(repeating: rounded, count: 20)
    #expect(try mannWhitney(a, b).p == 1 && compareGroups(b, a).commonLanguage == 0.5)
    let shift = try hodgesLehmannShift(a, b)
    #expect(shift.value == 0 && shift.interval == ConfidenceInterval(lower: 0, upper: 0, confidence: 0.95))
  }
}
