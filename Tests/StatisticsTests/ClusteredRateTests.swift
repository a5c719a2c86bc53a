import Randomness
import Statistics
import Testing

@Suite struct ClusteredRateTests {
  @Test func `clusters of a single trial have Wilson's interval`() throws {
    let rates = (0..<50).map { $0 < 12 ? 1.0 : 0 }
    let estimate = try clusteredRate(rates, trialsPerCluster: 1)
    let wilson = try rateInterval(12, of: 50)
    #expect(estimate.value == wilson.rate && estimate.interval == wilson.interval)
  }

  @Test func `interval is narrower for independent trials than for equal ones`() throws {
    func width(_ rates: [Double]) throws -> Double {
      let interval = try #require(try clusteredRate(rates, trialsPerCluster: 4).interval)
      return interval.upper - interval.lower
    }

    // Each cluster of four trials has the same result in all of them, or the mean of all clusters.
    let dependent = try width((0..<40).map { $0.isMultiple(of: 2) ? 1 : 0 })
    let independent = try width((0..<40).map { $0.isMultiple(of: 2) ? 0.55 : 0.45 })
    let most = try rateInterval(20, of: 40).interval
    let fewest = try rateInterval(80, of: 160).interval
    #expect(abs(dependent - (most.upper - most.lower)) < 1e-12)
    #expect(abs(independent - (fewest.upper - fewest.lower)) < 1e-12)
  }

  @Test func `no event in any cluster leaves room above 0`() throws {
    let interval = try #require(try clusteredRate([0, 0, 0], trialsPerCluster: 3).interval)
    #expect(interval.lower == 0 && interval.upper > 0.5)
  }

  @Test func `invalid input is rejected`() {
    #expect(throws: StatisticsError.self) { try clusteredRate([], trialsPerCluster: 1) }
    #expect(throws: StatisticsError.self) { try clusteredRate([0.5], trialsPerCluster: 0) }
    #expect(throws: StatisticsError.self) { try clusteredRate([1.5], trialsPerCluster: 1) }
    #expect(throws: StatisticsError.self) { try clusteredRate([.nan], trialsPerCluster: 1) }
  }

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
