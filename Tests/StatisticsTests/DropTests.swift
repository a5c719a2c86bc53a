import Foundation
import Statistics
import Testing

@Suite struct DropTests {
  private func drop(_ counts: [Double]) throws -> Drop {
    let rates = [0, 2].map { start in
      let (rate, total) = (counts[start] / counts[start + 1], counts[start + 1])
      return Estimate(value: rate, interval: wilsonInterval(rate, observations: total, confidence: 0.95))
    }
    return try #require(Drop(from: rates[0], to: rates[1]))
  }

  /// Method 10 in table II of Newcombe, Statistics in Medicine 17, 1998.
  @Test(arguments: [
    ([56.0, 70, 48, 80], 0.0524, 0.3339), ([9, 10, 3, 10], 0.1705, 0.809), ([10, 10, 0, 20], 0.6791, 1),
  ])
  func `interval is that of Newcombe`(counts: [Double], lower: Double, upper: Double) throws {
    let found = try drop(counts)
    let interval = try #require(found.interval)
    #expect(abs(interval.lower - lower) < 1e-4 && abs(interval.upper - upper) < 1e-4)
    #expect(found.isLarge == (lower > 0.1) && found.isUndecided != found.isLarge)
  }

  /// - Parameter counts: the patients who are right both times, only before, only after, and never.
  private func pairedDrop(_ counts: [Int], testCount: Int = 1) throws -> Drop {
    let sides = [[1.0, 1, 0, 0], [1, 0, 1, 0]].map { values in
      ModelScores(LinearizedMetric(meanOf: zip(values, counts).flatMap { repeatElement($0, count: $1) }))
    }
    return try #require(Drop(pairing: sides[0], with: sides[1], testCount: testCount))
  }

  /// McNemar's exact test has p = 0.004, which is below 0.05 / 9.
  @Test func `nine of 31 patients who all turn wrong are significant only as pairs`() throws {
    #expect(try #require(pairedDrop([14, 9, 0, 8], testCount: 9).interval).lower > 0)
    let rates = [23.0, 14].map {
      Estimate(value: $0 / 31, interval: wilsonInterval($0 / 31, observations: 31, confidence: 1 - 0.05 / 9))
    }
    #expect(try #require(Drop(from: rates[0], to: rates[1])?.interval).lower < 0)
  }

  /// Sums the multinomial probabilities of all tables, for an edit that turns as many patients right as wrong.
  @Test(arguments: [10, 31], [(0.5, 0.02), (0.5, 0.1), (0.5, 0.3), (0.8, 0.05), (0.8, 0.15)])
  func `edit without an effect rarely gives a paired drop`(count: Int, rates: (right: Double, turned: Double)) throws {
    let probabilities = [rates.right - rates.turned, rates.turned, rates.turned, 1 - rates.right - rates.turned]
    var errorRate = 0.0
    for both in 0...count {
      for lost in 0...count - both {
        for gained in 0...count - both - lost {
          let table = [both, lost, gained, count - both - lost - gained]
          guard try pairedDrop(table, testCount: 9).interval?.lower ?? 0 > 0 else { continue }
          let terms = zip(table, probabilities).map { Double($0) * log($1) - lgamma(Double($0 + 1)) as Double }
          errorRate += exp(terms.reduce(lgamma(Double(count + 1)), +))
        }
      }
    }
    #expect(errorRate < 0.05 / 9)
  }

  @Test func `drop is not large if it is within the tolerance, or has no interval`() throws {
    let small = try drop([9500, 10000, 9000, 10000])
    #expect(!small.isLarge && !small.isUndecided)
    #expect(Drop(from: Estimate(value: 1), to: Estimate(value: 0))?.isUndecided == true)
  }
}
