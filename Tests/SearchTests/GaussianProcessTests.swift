import Foundation
import Search
import Testing

@Suite struct GaussianProcessTests {
  struct Case: Decodable {
    var name: String
    var points: [[Double]]
    var values: [Double]
    var lengthScales: [Double]
    var noise: Double
    var queries: [[Double]]
    var means: [Double]
    var variances: [Double]
    var logLikelihood: Double
  }

  @Test func `results match scikit-learn`() throws {
    for golden in try GoldenFile<Case>.load("gaussian_process") {
      let process = GaussianProcess(
        points: golden.points + golden.queries, values: golden.values,
        kernel: .init(lengthScales: golden.lengthScales, noise: golden.noise))
      #expect(isClose(process.logLikelihood, golden.logLikelihood), "\(golden.name)")
      for (index, expected) in zip(golden.means, golden.variances).enumerated() {
        let query = golden.points.count + index
        #expect(isClose(process.means[query], expected.0, unit: 1), "\(golden.name)")
        #expect(isClose(process.variances[query], expected.1, unit: 1), "\(golden.name)")
      }
    }
  }

  @Test func `running trials reduce only the variance near them`() {
    func process(runningCount: Int) -> GaussianProcess {
      GaussianProcess(
        points: [[0.1], [0.6], [0.8], [0.85]], values: [1, -1], runningCount: runningCount,
        kernel: .init(lengthScales: [0.1], noise: 0.01))
    }

    let without = process(runningCount: 0)
    let with = process(runningCount: 1)
    #expect(with.means == without.means && with.logLikelihood == without.logLikelihood)
    #expect(with.variances[3] < 0.5 * without.variances[3])
    #expect(with.variances[0] > 0.99 * without.variances[0])
  }
}

@Suite struct ExpectedImprovementTests {
  struct Case: Decodable {
    var mean: Double
    var variance: Double
    var best: Double
    var value: Double
  }

  @Test func `results match the closed form in SciPy`() throws {
    for golden in try GoldenFile<Case>.load("expected_improvement") {
      let value = expectedImprovement(mean: golden.mean, variance: golden.variance, best: golden.best)
      #expect(isClose(value, golden.value), "\(golden)")
    }
  }

  @Test func `result matches the mean of sampled improvements`() {
    let noise = NormalNoise(seed: 3)
    let average = (0..<20_000).reduce(0.0) { $0 + max(0.4 + 0.5 * noise.value($1) - 0.6, 0) } / 20_000
    #expect(abs(average - expectedImprovement(mean: 0.4, variance: 0.25, best: 0.6)) < 0.01)
  }

  @Test func `improvement without variance is the difference`() {
    #expect(expectedImprovement(mean: 3, variance: 0, best: 1) == 2)
    #expect(expectedImprovement(mean: 1, variance: 0, best: 3) == 0)
    #expect(expectedImprovement(mean: -50, variance: 1, best: 0) == 0)
  }
}
