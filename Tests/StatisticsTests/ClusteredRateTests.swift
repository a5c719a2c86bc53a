import Randomness
import Statistics
import Testing

@Suite struct ClusteredRateTests {
  @Test func `interval contains the true rate as often as it says`() throws {
    var random = RandomGenerator(seed: 5)
    for (clusterCount, size, spread) in [(10, 12, 1.0), (30, 12, 1.0), (30, 5, 0.4), (200, 1, 1.0)] {
      let repetitions = 1000
      var hits = 0
      for _ in 0..<repetitions {
        let rates = (0..<clusterCount).map { _ in 0.7 + spread * (random.uniform() < 0.7 ? 0.3 : -0.7) }
        let outcomes = rates.flatMap { rate in (0..<size).map { _ in random.uniform() < rate } }
        let estimate = try clusteredRate(outcomes, clusters: outcomes.indices.map { $0 / size })
        if let interval = estimate.interval, interval.lower <= 0.7, 0.7 <= interval.upper { hits += 1 }
      }
      let coverage = Double(hits) / Double(repetitions)
      // With few clusters, the interval is rather too wide.
      #expect((0.925...0.995).contains(coverage), "\(clusterCount) clusters of \(size): \(coverage)")
    }
  }

  @Test func `clusters can have any size`() throws {
    let outcomes = (0..<40).map { $0 % 4 == 0 }
    #expect(try clusteredRate(outcomes, clusters: Array(0..<40)).interval == rateInterval(10, of: 40).interval)
    // A single cluster says hardly anything about others.
    let single = try #require(try clusteredRate(outcomes, clusters: [Int](repeating: 0, count: 40)).interval)
    #expect(single.lower < 0.03 && single.upper > 0.97)
  }
}
