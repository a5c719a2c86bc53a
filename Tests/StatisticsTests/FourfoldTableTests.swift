import Statistics
import Testing

/// The expected values are twice the smaller tail of `scipy.stats.hypergeom`.
@Suite struct FourfoldTableTests {
  @Test(
    arguments: [
      ([166, 167, 1, 6], 5.880955009440e-8), ([8, 10, 1, 6], 0.048951048951), ([3, 10, 9, 12], 0.091212193379),
      ([520, 1000, 480, 1000], 0.081110060579), ([5, 5, 7, 7], 1), ([0, 0, 3, 7], 1),
    ] as [([Int], Double)])
  func `one table has the p-value of the exact test`(counts: [Int], p: Double) {
    let (first, second) = ((counts[0], counts[1]), (counts[2], counts[3]))
    for table in [FourfoldTable(exposed: first, others: second), FourfoldTable(exposed: second, others: first)] {
      #expect(isClose(FourfoldTable.exactP(of: [table]), p, relative: 1e-9))
    }
  }

  @Test func `distributions of strata are convolved`() {
    let strata = [FourfoldTable(exposed: (8, 10), others: (1, 6)), FourfoldTable(exposed: (5, 7), others: (3, 8))]
    #expect(isClose(FourfoldTable.exactP(of: strata), 0.022052151423, relative: 1e-9))
  }

  @Test func `extreme table has a positive p-value`() {
    #expect(FourfoldTable.exactP(of: [FourfoldTable(exposed: (0, 5000), others: (5000, 5000))]) == .ulpOfOne)
  }
}
