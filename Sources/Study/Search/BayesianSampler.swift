import Foundation

/// A trial that has ended.
package struct Observation: Sendable {
  /// The coordinates of the point in the unit cube. In a dimension with choices, the coordinate is the midpoint of one.
  package var point: [Double]

  /// The value to maximize; `nil` for a failed trial.
  package var value: Double?

  package init(point: [Double], value: Double?) {
    self.point = point
    self.value = value
  }
}

/// Bayesian optimization: a Gaussian process models the objective, and the next point maximizes expected improvement
/// (Snoek, Larochelle and Adams, 2012, "Practical Bayesian optimization of machine learning algorithms").
///
/// - The first points come from a scrambled Sobol sequence, which continues until a trial succeeds.
/// - The next point is the best of 512 other points of this sequence. Learning rates need no higher precision.
/// - Improvement is measured against the highest expected value, since with noise the highest observed value is partly
///   luck (Picheny, Wagner and Ginsbourger, 2013).
/// - If several trials share the best value, as at an accuracy of 100 %, the model expects improvement only at the
///   bounds. The next point then fills the largest gap around these trials.
/// - Failed trials count as the worst observed value.
/// - Running trials count as if their value were the expected one, the "kriging believer" (Ginsbourger, Le Riche and
///   Carraro, 2010). This reduces the variance near them, so that parallel trials spread out.
///
/// A suggestion depends only on the sampler and the arguments, so that an interrupted search resumes with the same
/// points.
package struct BayesianSampler: Sendable {
  private let space: [SearchDimension]
  private let sequence: SobolSampler

  /// Points from the Sobol sequence before the model is used.
  package var initialPointCount: Int { 2 * space.count + 2 }

  private static let candidateCount = 512

  /// - Parameter space: up to 16 dimensions, as the Sobol sequence supports.
  package init(space: [SearchDimension], seed: UInt64) {
    self.space = space
    sequence = SobolSampler(dimensions: space.count, seed: seed)
  }

  /// - Parameters:
  ///   - index: the number of the trial, from 0.
  ///   - pending: the points of running trials.
  /// - Returns: one coordinate per dimension, each in 0...1.
  package func point(_ index: Int, observed: [Observation] = [], pending: [[Double]] = []) -> [Double] {
    guard index >= initialPointCount, let worst = observed.compactMap(\.value).min() else {
      return space.snapped(sequence.point(index))
    }
    let values = observed.map { $0.value ?? worst }
    // Each trial has its own segment of the sequence.
    let candidates = (0..<Self.candidateCount).map {
      space.snapped(sequence.point(index * Self.candidateCount + $0))
    }
    let trials = observed.map(\.point) + pending
    if let point = unexploredPoint(among: candidates, trials: trials, values: values) { return point }
    let mean = values.reduce(0, +) / Double(values.count)
    let centeredValues = values.map { $0 - mean }
    let kernel = likeliestKernel(points: observed.map(\.point), values: centeredValues)
    let process = GaussianProcess(
      points: trials + candidates, values: centeredValues, runningCount: pending.count, kernel: kernel)
    let best = process.means.prefix(trials.count).max() ?? 0
    let improvements = zip(process.means, process.variances).dropFirst(trials.count).map { mean, variance in
      expectedImprovement(mean: mean, variance: variance, best: best)
    }
    return candidates[indexOfMaximum(improvements)]
  }

  /// Returns the candidate that is farthest from all trials, among those whose nearest finished trial is one of the
  /// best; `nil` unless several trials have the best value.
  /// - Parameters:
  ///   - trials: the points of the finished trials, and then of the running ones.
  ///   - values: the values of the finished trials.
  private func unexploredPoint(among candidates: [[Double]], trials: [[Double]], values: [Double]) -> [Double]? {
    // Means of equal values can differ by rounding.
    let limit = values.max().map { $0 - 1e-9 * abs($0) } ?? 0
    guard Set(zip(trials, values).filter { $1 >= limit }.map(\.0)).count > 1 else { return nil }
    let distances = candidates.map { candidate -> Double in
      let squares = trials.map { zip($0, candidate).reduce(0) { $0 + ($1.0 - $1.1) * ($1.0 - $1.1) } }
      let nearest = indexOfMaximum(squares.prefix(values.count).map(-))
      return values[nearest] >= limit ? squares.min() ?? 0 : 0
    }
    let farthest = indexOfMaximum(distances)
    return distances[farthest] > 0 ? candidates[farthest] : nil
  }

  private func likeliestKernel(points: [[Double]], values: [Double]) -> GaussianProcess.Kernel {
    let scales = [0.1, 0.25, 0.6, 1.5]

    func likeliest(_ candidates: [[Double]]) -> (scales: [Double], kernel: GaussianProcess.Kernel) {
      let kernels = [1e-4, 0.1].flatMap { noise in
        candidates.map { (scales: $0, kernel: GaussianProcess.Kernel(lengthScales: $0, noise: noise)) }
      }
      let likelihoods = kernels.map { GaussianProcess(points: points, values: values, kernel: $0.kernel).logLikelihood }
      return kernels[indexOfMaximum(likelihoods)]
    }

    if space.count == 2 {
      let pairs = scales.flatMap { first in scales.map { second in [first, second] } }
      return likeliest(pairs).kernel
    }
    // More dimensions have too many combinations, so that their scales are chosen one after the other.
    var best = likeliest(scales.map { Array(repeating: $0, count: space.count) })
    for dimension in space.indices where space.count > 1 {
      let candidates = scales.map { scale -> [Double] in
        var candidate = best.scales
        candidate[dimension] = scale
        return candidate
      }
      best = likeliest(candidates)
    }
    return best.kernel
  }
}

/// Returns the index of the largest value. There must be at least one.
private func indexOfMaximum(_ values: [Double]) -> Int {
  values.indices.max { values[$0] < values[$1] } ?? 0
}

/// Returns the expected improvement of a normal variable over `best`: sd (z Phi(z) + phi(z)) with z = (mean - best) /
/// sd (Jones, Schonlau and Welch, 1998, "Efficient global optimization of expensive black-box functions"). Without
/// variance, max(mean - best, 0).
package func expectedImprovement(mean: Double, variance: Double, best: Double) -> Double {
  guard variance > 0 else { return max(mean - best, 0) }
  let deviation = variance.squareRoot()
  let z = (mean - best) / deviation
  let probability = erfc(-z / 2.0.squareRoot()) / 2
  let density = exp(-z * z / 2) / (2 * Double.pi).squareRoot()
  return deviation * (z * probability + density)
}
