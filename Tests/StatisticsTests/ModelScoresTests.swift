import Statistics
import Testing

@Suite struct ModelScoresTests {
  /// With two degrees of freedom, the quantile of the t distribution is 0.95 / sqrt(2 * 0.975 * 0.025).
  @Test func `interval over the models is the t interval of their mean`() throws {
    let scores = ModelScores(values: [0: 0.4, 1: 0.5, 2: 0.6], foldCount: nil)
    let interval = try #require(scores.intervalOverModels)
    let halfWidth = 4.302653 * 0.1 / 3.0.squareRoot()
    #expect(abs(interval.lower - (0.5 - halfWidth)) < 1e-6)
    #expect(abs(interval.upper - (0.5 + halfWidth)) < 1e-6)
  }

  @Test func `interval over the models stays within the range of the metric`() throws {
    let interval = try #require(ModelScores(values: [0: 0.1, 1: 0.9], foldCount: nil).intervalOverModels)
    #expect(interval.lower == 0 && interval.upper == 1)
  }

  @Test func `one model, one fold and equal models have no interval`() {
    #expect(ModelScores(values: [0: 0.5], foldCount: nil).intervalOverModels == nil)
    #expect(ModelScores(values: [0: 0.4, 2: 0.6], foldCount: 2).intervalOverModels == nil)
    #expect(ModelScores(values: [0: 0.1, 1: 0.1, 2: 0.1], foldCount: nil).intervalOverModels == nil)
  }

  @Test func `mean that is almost 0 has a finite interval`() throws {
    let metric = LinearizedMetric(value: .leastNonzeroMagnitude, influences: [0.25, -0.25], weights: [0.5, 0.5])
    let interval = try #require(ModelScores(metric).mean()?.interval)
    #expect(interval.lower.isFinite && interval.upper.isFinite)
  }
}
