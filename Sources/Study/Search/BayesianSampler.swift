import Foundation
import Randomness

/// The sampled hyperparameters and the result of a trial that has completed or failed.
package struct Observation: Sendable {
  package var values: SettingValues

  /// The value of the objective, which is maximized; `nil` for a failed trial.
  package var objective: Double?

  package init(values: SettingValues, objective: Double?) {
    self.values = values
    self.objective = objective
  }
}

/// Bayesian optimization: a Gaussian process models the objective, and the next point maximizes expected improvement
/// (Snoek, Larochelle and Adams, 2012, "Practical Bayesian optimization of machine learning algorithms").
///
/// - The startup trials take their points from a scrambled Sobol sequence. The sampler keeps using that sequence until
///   at least one trial has succeeded.
/// - Improvement is measured against the highest posterior mean, since the highest observed value of a noisy objective
///   is partly luck (Picheny, Wagner and Ginsbourger, 2013).
/// - If several trials tie for the best value, as at an accuracy of 100 %, the Gaussian process expects improvement
///   only at the bounds of the search space. The sampler then explores the largest gap around the tied trials instead.
/// - A failed trial is given the objective value `worst - (best - worst) / 2`, computed from the successful trials.
/// - A running trial is treated as if its result were the posterior mean, the "kriging believer" (Ginsbourger, Le Riche
///   and Carraro, 2010). The posterior variance then shrinks near running trials, so that parallel trials spread out.
///
/// The sampler has no mutable state, so an interrupted search gets the same suggestions when it is resumed.
package struct BayesianSampler: Sendable {
  private typealias Trial = (point: [Double], objective: Double)

  private let space: SearchSpace
  private let seed: UInt64
  private let startingValues: [SettingValues]
  private let sequence: SobolSampler

  /// The number of startup trials, which take their points from the Sobol sequence instead of the Gaussian process.
  package var initialPointCount: Int { min(2 * space.dimensions.count + 2, 10) }

  private static let candidateCount = 512

  /// The maximum number of finished trials to which the Gaussian process is fitted, since fitting takes O(n³) time.
  private static let maxTrialCount = 200

  /// - Parameter startingValues: the values of the first trials, which `space` must be able to sample. The values that
  ///   they lack come from the Sobol sequence.
  package init(space: SearchSpace, seed: UInt64, startingFrom startingValues: [SettingValues] = []) {
    self.startingValues = startingValues
    self.space = space
    self.seed = seed
    sequence = SobolSampler(dimensions: space.dimensions.count, seed: seed)
  }

  /// Returns the hyperparameter values to use for a new trial.
  /// - Parameters:
  ///   - index: the number of the new trial, from 0.
  ///   - observed: the finished trials.
  ///   - pending: the hyperparameter values of the running trials.
  package func values(_ index: Int, observed: [Observation] = [], pending: [SettingValues] = []) -> SettingValues {
    if index < startingValues.count {
      return space.sample(at: sequence.point(index), given: startingValues[index]).values
    }
    let trials = modeledTrials(of: observed)
    guard index >= initialPointCount, !trials.isEmpty else { return space.values(at: sequence.point(index)) }
    let running = pending.compactMap(space.point)
    // Each trial takes its candidate points from a different segment of the Sobol sequence.
    let candidates = (0..<Self.candidateCount).map { space.snapped(sequence.point(index * Self.candidateCount + $0)) }
    var random = RandomGenerator(seed: RandomGenerator.derive(seed, "\(index)"))
    let point =
      unexploredPoint(among: candidates, trials: trials, running: running)
      ?? promisingPoint(near: candidates, trials: trials, running: running, &random)
    return space.values(at: point)
  }

  private var areOrdered: [Bool] { space.dimensions.map(\.distribution.isOrdered) }

  /// Returns the trials to fit the Gaussian process to, sorted from best to worst. If there are more than
  /// `maxTrialCount`, half are the best trials, and half are the earliest other trials, which cover the space evenly.
  private func modeledTrials(of observed: [Observation]) -> [Trial] {
    let objectives = observed.compactMap(\.objective)
    guard let worst = objectives.min(), let best = objectives.max() else { return [] }
    // Failed trials get a value below the worst. If all successful trials tie, the size of that gap does not matter.
    let failure = worst - (best > worst ? (best - worst) / 2 : 1)
    let trials = observed.compactMap { trial in space.point(of: trial.values).map { ($0, trial.objective ?? failure) } }
    let ranked = trials.indices.sorted { trials[$0].1 > trials[$1].1 }
    let half = Self.maxTrialCount / 2
    let others = Set(ranked.dropFirst(half).sorted().prefix(half))
    return (ranked.prefix(half) + ranked.filter(others.contains)).map { trials[$0] }
  }

  /// Returns a point to explore if several trials tie for the best objective value. Among the candidates whose nearest
  /// finished trial is a tied one, the result is the candidate farthest from all finished and running trials. Returns
  /// `nil` if there is no tie or no such candidate.
  private func unexploredPoint(among candidates: [[Double]], trials: [Trial], running: [[Double]]) -> [Double]? {
    // Ties are detected with a tolerance, since objectives that are averages can differ by rounding errors.
    let limit = trials[0].objective - 1e-9 * abs(trials[0].objective)
    guard Set(trials.filter { $0.objective >= limit }.map(\.point)).count > 1 else { return nil }
    let metric = MaternKernel(lengthScales: areOrdered.map { _ in 1 }, noise: 0, areOrdered: areOrdered)
    let distances = candidates.map { candidate -> Double in
      let squares = (trials.map(\.point) + running).map { metric.squaredDistance($0, candidate) }
      let nearest = indexOfMaximum(squares.prefix(trials.count).map(-))
      return trials[nearest].objective >= limit ? squares.min() ?? 0 : 0
    }
    let farthest = indexOfMaximum(distances)
    return distances[farthest] > 0 ? candidates[farthest] : nil
  }

  /// Maximizes expected improvement by random local searches, and returns the best point found. The searches start from
  /// the three best candidates and from the three best trials.
  private func promisingPoint(
    near candidates: [[Double]], trials: [Trial], running: [[Double]], _ random: inout RandomGenerator
  ) -> [Double] {
    let points = trials.map(\.point)
    let values = normalized(trials.map(\.objective))
    let kernel = MaternKernel(fitting: values, at: points, areOrdered: areOrdered)
    let process = GaussianProcess(points: points + running, values: values, kernel: kernel)
    let best = (points + running).map { process.prediction(at: space.snapped($0)).mean }.max() ?? 0

    func scored(_ point: [Double]) -> (point: [Double], improvement: Double) {
      let (mean, variance) = process.prediction(at: point)
      return (point, expectedImprovement(mean: mean, variance: variance, best: best))
    }

    var visited = candidates.map(scored).sorted { $0.improvement > $1.improvement }
    for var current in visited.prefix(3) + points.prefix(3).map(space.snapped).map(scored) {
      for _ in 0..<40 * space.dimensions.count {
        let next = scored(neighbor(of: current.point, &random))
        if next.improvement > current.improvement { current = next }
        visited.append(next)
      }
    }
    // A point is tried again only if no untried point was found, since a deterministic model would give the same
    // result.
    let tried = Set(points + running)
    let untried = visited.filter { !tried.contains($0.point) }
    let options = untried.isEmpty ? visited : untried
    return options[indexOfMaximum(options.map(\.improvement))].point
  }

  /// Returns a copy of `point` with one random coordinate changed. A numeric coordinate takes a Gaussian step of a
  /// random scale, and an unordered categorical coordinate is sampled again.
  private func neighbor(of point: [Double], _ random: inout RandomGenerator) -> [Double] {
    var neighbor = point
    let index = random.uniform(below: point.count)
    if space.dimensions[index].distribution.isOrdered {
      let step = random.normal() * pow(10, random.uniform(in: -2.5...(-0.3)))
      neighbor[index] = min(max(point[index] + step, 0), 1)
    } else {
      neighbor[index] = random.uniform()
    }
    return space.snapped(neighbor)
  }
}

/// Rescales objective values for the Gaussian process: values below the median are compressed logarithmically, and the
/// results are centered at 0.
///
/// A trial whose model learns nothing scores far worse than all other trials. Without the compression, that outlier
/// would determine the variance of the Gaussian process, and the differences between good trials would look like noise
/// (compare Song et al., 2024, "The Vizier Gaussian process bandit algorithm").
/// - Parameter values: at least one objective value, in descending order.
private func normalized(_ values: [Double]) -> [Double] {
  let median = values[values.count / 2]
  // The scale is at least 3 % of the full range. In a converged search, the median is almost the best value, so
  // dividing by `best - median` alone would make mediocre trials look like failures.
  let spread = max(values[0] - median, 0.03 * (values[0] - values[values.count - 1]), .leastNormalMagnitude)
  let warped = values.map { ($0 - median) / spread }.map { $0 < 0 ? -log(1 - $0) : $0 }
  let mean = warped.reduce(0, +) / Double(warped.count)
  return warped.map { $0 - mean }
}

/// Returns the index of the largest element of a non-empty array.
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
