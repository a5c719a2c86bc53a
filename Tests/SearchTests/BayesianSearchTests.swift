import Foundation
import Search
import TestKit
import Testing

/// Compares the median regret of Bayesian and random search after 30 evaluations.
@Suite struct BayesianSearchTests {
  private func medianRegret(
    _ function: TestFunction, workers: Int, seeds: UInt64, suggest: (UInt64) -> SimulatedSearch.Suggestion
  ) -> Double {
    median(
      (0..<seeds).map { seed in
        SimulatedSearch(function: function, suggest: suggest(seed), workers: workers, seed: seed).regret(after: 30)
      })
  }

  @Test func `test function has its known maxima`() throws {
    for (x, y) in [(-Double.pi, 12.275), (Double.pi, 2.275), (9.42478, 2.475)] {
      let value = try #require(TestFunction.branin.value([(x + 5) / 15, y / 15]))
      #expect(isClose(value, TestFunction.branin.maximum, within: 1e-5))
    }
  }

  @Test(arguments: [1, 4]) func `Bayesian search beats random search on Branin`(workers: Int) {
    compare(.branin, workers: workers, regretAtMost: 0.05)
  }

  @Test(arguments: [1, 4]) func `Bayesian search beats random search on a noisy learning rate`(workers: Int) {
    // Which of many good rates looks best is partly luck: medians of 20 seeds scatter by as much as the searches
    // differ.
    compare(.learningRate, workers: workers, seeds: isThorough ? 60 : 30, regretAtMost: 0.0025)
  }

  private func compare(
    _ function: TestFunction, workers: Int, seeds: UInt64 = isThorough ? 20 : 10, regretAtMost limit: Double
  ) {
    let random = medianRegret(function, workers: workers, seeds: seeds) { seed in
      let sampler = RandomSampler(dimensions: function.space.count, seed: seed)
      return { index, _, _ in sampler.point(index) }
    }
    let bayesian = medianRegret(function, workers: workers, seeds: seeds) { seed in
      CubeSampler(space: function.space, seed: seed).point
    }
    #expect(bayesian < random, "\(function.name), \(workers) workers")
    #expect(bayesian <= limit, "\(function.name), \(workers) workers: \(bayesian), random search \(random)")
  }
}

/// A trial that has ended, at a point of the unit cube.
struct Sample {
  let point: [Double]

  /// The value of the objective; `nil` for a failed trial.
  let value: Double?
}

/// A Bayesian sampler that takes and returns points of the unit cube.
struct CubeSampler {
  let base: BayesianSampler
  private let space: SearchSpace

  init(space distributions: [Distribution], seed: UInt64) {
    space = SearchSpace(distributions.enumerated().map { SearchDimension("x\($0)", $1) })
    base = BayesianSampler(space: space, seed: seed)
  }

  func point(_ index: Int, observed: [Sample] = [], pending: [[Double]] = []) -> [Double] {
    let observations = observed.map { Observation(values: space.values(at: $0.point), objective: $0.value) }
    let values = base.values(index, observed: observations, pending: pending.map(space.values))
    return space.dimensions.compactMap { values[$0.name].flatMap($0.distribution.position) }
  }
}

/// An asynchronous parallel search of a test function.
struct SimulatedSearch {
  /// The next point, by the number of the trial, the finished trials and the points of running ones.
  typealias Suggestion = (Int, [Sample], [[Double]]) -> [Double]

  var function: TestFunction
  var suggest: Suggestion
  var workers = 1
  var seed: UInt64

  /// Distance of the true value from the maximum, at the point with the best observed value.
  func regret(after evaluations: Int) -> Double {
    let order = RandomSampler(dimensions: 1, seed: seed)
    let noise = NormalNoise(seed: seed)
    var observed: [Sample] = []
    var running: [(index: Int, point: [Double])] = []
    var best = (observed: -Double.infinity, regret: Double.infinity)
    for evaluation in 0..<evaluations {
      while running.count < min(workers, evaluations - evaluation) {
        let index = evaluation + running.count
        running.append((index, suggest(index, observed, running.map(\.point))))
      }
      // Any of the running trials may be the next to end.
      let (index, point) = running.remove(at: Int(order.point(evaluation)[0] * Double(running.count)))
      let truth = function.value(point)
      let value = truth.map { $0 + function.noise * noise.value(index) }
      observed.append(Sample(point: point, value: value))
      if let value, let truth, value > best.observed { best = (value, function.maximum - truth) }
    }
    return best.regret
  }
}

/// A function with a known maximum.
struct TestFunction: Sendable {
  var name: String
  var space: [Distribution]
  var maximum: Double

  /// Standard deviation of the observation noise.
  var noise = 0.0

  /// Value at a point of the unit cube, without noise; `nil` if the trial fails.
  var value: @Sendable ([Double]) -> Double?

  private static let unit = Distribution.float(low: 0, high: 1)

  /// Negated Branin function (Branin, 1972), with three equal maxima in two dimensions.
  static let branin = TestFunction(name: "Branin", space: [unit, unit], maximum: -0.397887) { point in
    let (x, y) = (15 * point[0] - 5, 15 * point[1])
    let valley = y - 5.1 * x * x / (4 * Double.pi * Double.pi) + 5 * x / Double.pi - 6
    return -(valley * valley + 10 * (1 - 1 / (8 * Double.pi)) * cos(x) + 10)
  }

  /// Model of accuracy by learning rates of 1e-6 to 0.1: a parabola over the logarithm, with noise; high rates diverge.
  static let learningRate = TestFunction(name: "learning rate", space: [unit], maximum: 0.95, noise: 0.02) { point in
    let exponent = 5 * point[0] - 6
    let distance = exponent + 3.3
    return exponent > log10(2e-2) ? nil : 0.95 - 0.08 * distance * distance
  }
}

/// Approximately standard normal numbers by index, as sums of twelve uniform ones.
struct NormalNoise {
  private let uniform: RandomSampler

  init(seed: UInt64) {
    uniform = RandomSampler(dimensions: 12, seed: seed ^ 0x6E6F_6973_65)
  }

  func value(_ index: Int) -> Double {
    uniform.point(index).reduce(-6, +)
  }
}
