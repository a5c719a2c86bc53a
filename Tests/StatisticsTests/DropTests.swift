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

  @Test func `drop is not large if it is within the tolerance, or has no interval`() throws {
    let small = try drop([9500, 10000, 9000, 10000])
    #expect(!small.isLarge && !small.isUndecided)
    #expect(Drop(from: Estimate(value: 1), to: Estimate(value: 0))?.isUndecided == true)
  }
}
