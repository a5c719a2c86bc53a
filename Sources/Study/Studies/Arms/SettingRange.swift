import Documents
import Randomness
import Search

/// The range from which a setting is sampled for each `Trial.round`.
package struct SettingRange: Codable, Sendable, Equatable {
  /// The way in which values are taken from a range; see `LearningRateSampler`. `grid` takes five evenly spaced values
  /// in turn.
  package enum Sampler: String, Codable, Sendable, CaseIterable {
    case random, sobol, grid, bayesian
  }

  /// The name of a `NumericSetting`.
  package var setting: String

  package var sampler: Sampler
  package var low: Double
  package var high: Double

  /// The search dimension of the range, which is logarithmic unless the range begins at 0.
  var dimension: SearchDimension {
    guard low < high else { return .choices([low]) }
    return low > 0 ? .logarithmic(low: low, high: high) : .linear(low: low, high: high)
  }

  /// - Parameter position: the position in the range, from 0 to 1.
  func value(at position: Double) -> Double {
    let value = dimension.value(at: position)
    return NumericSetting(named: setting)?.isInteger == true ? value.rounded() : value
  }
}

extension Arm {
  func ranges(of sampler: SettingRange.Sampler) -> [SettingRange] {
    ranges.filter { $0.sampler == sampler }
  }

  /// Returns the arm with sampled values.
  /// - Parameter values: the values by the names of `NumericSetting`s.
  func applying(_ values: [String: Double]) -> Arm {
    var arm = self
    for (name, value) in values {
      NumericSetting(named: name)?.apply(&arm, value)
    }
    return arm
  }

  /// The values of a round, by setting, except those that a search chooses. A random or Sobol value does not depend
  /// on the arm's other settings, so that all arms with the same range have the same value.
  func sampledValues(round: Int, seed: UInt64) -> [String: Double] {
    var values: [String: Double] = [:]
    for range in ranges(of: .random) {
      let sampler = RandomSampler(dimensions: 1, seed: RandomGenerator.derive(seed, range.setting))
      values[range.setting] = range.value(at: sampler.point(round)[0])
    }
    for range in ranges(of: .sobol) {
      // The first two dimensions are reserved for the learning rate and for the weight that is searched with it.
      let dimension = 2 + (NumericSetting.all.firstIndex { $0.name == range.setting } ?? 0)
      let point = SobolSampler(dimensions: dimension + 1, seed: seed).point(round)
      values[range.setting] = range.value(at: point[dimension])
    }
    let gridRanges = ranges(of: .grid)
    for (range, position) in zip(gridRanges, GridSampler(space: gridRanges.map(\.dimension)).point(round)) {
      values[range.setting] = range.value(at: position)
    }
    return values
  }

  /// Whether a replicate has the same values of the settings that both arms sample.
  func hasSameSamples(as other: Arm) -> Bool {
    ranges.allSatisfy { range in
      guard let otherRange = other.ranges.first(where: { $0.setting == range.setting }) else { return true }
      return range == otherRange && (range.sampler != .grid || ranges(of: .grid) == other.ranges(of: .grid))
    }
  }

  /// The number of rounds after which all values that are taken in turn were trained.
  var gridSize: Int {
    let rangesSize = GridSampler(space: ranges(of: .grid).map(\.dimension)).count
    guard case .grid = learningRate else { return rangesSize }
    return max(rangesSize, GridSampler(space: searchSpace).count)
  }
}

extension Study {
  /// A line for each cross-validation that has more trials than it asks for, or fewer configurations than trials.
  package var foldNotes: [String] {
    fullExperiments.compactMap { experiment -> String? in
      guard let foldCount = experiment.source.foldCount else { return nil }
      let trials = "\(experiment.trialsPerArm.counted("trial")) per arm"
      let count = experiment.requestedTrialsPerArm.map { "\(trials) instead of \($0)" }
      guard experiment.arms.contains(where: { !experiment.searchedSamplings(of: $0).isEmpty }) else {
        return count.map { "\($0), so that all \(foldCount) folds are tested equally often." }
      }
      let rounds = (experiment.trialsPerArm / foldCount).counted("round")
      return "\(count ?? trials): \(rounds), each of which trains one configuration on all \(foldCount) folds."
    }.uniqued()
  }

  /// A line for each experiment whose arms take more values in turn than they have trials.
  package var untrainedValueWarnings: [String] {
    fullExperiments.compactMap { experiment in
      guard let arm = experiment.arms.max(by: { $0.gridSize < $1.gridSize }), arm.gridSize > experiment.trialsPerArm
      else { return nil }
      return """
        Only \(experiment.trialsPerArm) of the \(arm.gridSize) points in the grid of arm \(arm.name) are trained, \
        one per trial. Set `trials_per_arm: \(arm.gridSize)`, or write the values as a list.
        """
    }.uniqued()
  }
}
