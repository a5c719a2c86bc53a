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

  /// The log marginal likelihood with the best signal variance, by Gaussian elimination.
  private func logLikelihood(points: [[Double]], values: [Double], kernel: MaternKernel) -> Double {
    var rows = zip(points, values).map { point, value in points.map { kernel.correlation(point, $0) } + [value] }
    var logDeterminant = 0.0
    var variance = 0.0
    let count = Double(points.count)
    for pivot in rows.indices {
      rows[pivot][pivot] += kernel.noise
      logDeterminant += log(rows[pivot][pivot])
      variance += pow(rows[pivot][points.count], 2) / rows[pivot][pivot] / count
      for row in rows.indices.dropFirst(pivot + 1) {
        let factor = rows[row][pivot] / rows[pivot][pivot]
        rows[row] = zip(rows[row], rows[pivot]).map { $0 - factor * $1 }
      }
    }
    return -(count * (log(2 * Double.pi * variance) + 1) + logDeterminant) / 2
  }

  @Test func `results match scikit-learn`() throws {
    for golden in try GoldenFile<Case>.load("gaussian_process") {
      let kernel = MaternKernel(
        lengthScales: golden.lengthScales, noise: golden.noise, areOrdered: golden.lengthScales.map { _ in true })
      let process = GaussianProcess(points: golden.points, values: golden.values, kernel: kernel)
      let likelihood = logLikelihood(points: golden.points, values: golden.values, kernel: kernel)
      #expect(isClose(likelihood, golden.logLikelihood), "\(golden.name)")
      for (query, expected) in zip(golden.queries, zip(golden.means, golden.variances)) {
        #expect(isClose(process.prediction(at: query).mean, expected.0, unit: 1), "\(golden.name)")
        #expect(isClose(process.prediction(at: query).variance, expected.1, unit: 1), "\(golden.name)")
      }
    }
  }

  @Test func `gradient of the likelihood matches finite differences`() {
    let points = (0..<12).map(RandomSampler(dimensions: 3, seed: 2).point).map {
      [$0[0], $0[1], (3 * $0[2]).rounded()]
    }
    let values = points.map { sin(5 * $0[0]) + $0[1] * $0[2] - 1 }

    func kernel(_ logarithms: [Double]) -> MaternKernel {
      MaternKernel(
        lengthScales: logarithms.dropLast().map(exp), noise: exp(logarithms[3]), areOrdered: [true, true, false])
    }

    let logarithms = [-1, -0.5, 0.3, -3]
    let process = GaussianProcess(points: points, values: values, kernel: kernel(logarithms))
    for (index, slope) in process.logLikelihoodGradient.enumerated() {
      let ends = [1e-5, -1e-5].map { step in
        let shifted = logarithms.enumerated().map { $1 + ($0 == index ? step : 0) }
        return logLikelihood(points: points, values: values, kernel: kernel(shifted))
      }
      #expect(isClose(slope, (ends[0] - ends[1]) / 2e-5, unit: 1, within: 1e-7), "\(index)")
    }
  }

  @Test func `choices without an order are all equally far apart`() {
    let kernel = MaternKernel(lengthScales: [1], noise: 0.01, areOrdered: [false])
    let process = GaussianProcess(points: [[0.1], [0.9]], values: [1, -1], kernel: kernel)
    #expect(process.prediction(at: [0.3]) == process.prediction(at: [0.7]) && process.prediction(at: [0.1]).mean > 0.9)
  }

  @Test func `running trials reduce only the variance near them`() {
    let kernel = MaternKernel(lengthScales: [0.1], noise: 0.01, areOrdered: [true])
    let without = GaussianProcess(points: [[0.1], [0.6]], values: [1, -1], kernel: kernel)
    let with = GaussianProcess(points: [[0.1], [0.6], [0.8]], values: [1, -1], kernel: kernel)
    #expect(with.prediction(at: [0.85]).mean == without.prediction(at: [0.85]).mean)
    #expect(with.logLikelihoodGradient == without.logLikelihoodGradient)
    #expect(with.prediction(at: [0.85]).variance < 0.5 * without.prediction(at: [0.85]).variance)
    #expect(with.prediction(at: [0.1]).variance > 0.99 * without.prediction(at: [0.1]).variance)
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
