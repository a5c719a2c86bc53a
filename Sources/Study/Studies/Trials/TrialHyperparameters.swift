import Search

/// The hyperparameters that a search chose for one trial.
package struct TrialHyperparameters: Codable, Sendable, Equatable {
  package var learningRate: Double

  /// The weight of the mitigation; `nil` if the study does not search it.
  package var mitigationWeight: Double?

  /// The values of the arm's Bayesian ranges, by setting.
  package var settings: [String: Double] = [:]

  package init(learningRate: Double, mitigationWeight: Double?) {
    self.learningRate = learningRate
    self.mitigationWeight = mitigationWeight
  }

  /// - Parameter point: a point in `Arm.searchSpace`.
  init(at point: [Double], of arm: Arm) {
    let space = arm.searchSpace
    learningRate = space[0].value(at: point[0])
    mitigationWeight = arm.mitigationWeightRange.map { _ in space[1].value(at: point[1]) }
    let ranges = arm.ranges(of: .bayesian)
    let values = zip(ranges, point.suffix(ranges.count)).map { ($0.setting, $0.value(at: $1)) }
    settings = Dictionary(uniqueKeysWithValues: values)
  }

  /// The inverse of `init(at:of:)`; `nil` if the space does not contain the values.
  func point(of arm: Arm) -> [Double]? {
    let space = arm.searchSpace
    let rangeValues = arm.ranges(of: .bayesian).compactMap { settings[$0.setting] }
    var values = [learningRate]
    if let mitigationWeight { values.append(mitigationWeight) }
    values += rangeValues
    let point = zip(space, values).compactMap { $0.position(of: $1) }
    return point.count == space.count ? point : nil
  }
}

extension Arm {
  /// The dimensions of a search: the learning rate, the weight of the mitigation if the study searches it, and the
  /// Bayesian ranges.
  var searchSpace: [SearchDimension] {
    func between(_ low: Double, _ high: Double) -> SearchDimension {
      // `logarithmic` needs two different bounds.
      low < high ? .logarithmic(low: low, high: high) : .choices([low])
    }

    let rate: SearchDimension =
      switch learningRate {
      // Removes duplicates, which a grid may contain, but `choices` may not.
      case .grid(let values): .choices(values.indices.filter { !values[..<$0].contains(values[$0]) }.map { values[$0] })
      case .random(let low, let high), .sobol(let low, let high), .bayesian(let low, let high): between(low, high)
      }
    let weight: [SearchDimension] =
      switch mitigationWeightRange {
      case .between(let low, let high): [between(low, high)]
      case .values(let values): [.choices(values)]
      case nil: []
      }
    return [rate] + weight + ranges(of: .bayesian).map(\.dimension)
  }

  /// The hyperparameters of a `Trial.round`. For an adaptive search, those that it would choose without any result.
  /// - Parameter searchSeed: the same for all arms, so that arms with equal search spaces get equal hyperparameters.
  func hyperparameters(round: Int, rateSeed: UInt64, searchSeed: UInt64) -> TrialHyperparameters {
    // If the study searches mitigation weights too, both hyperparameters come from one search space.
    if mitigationWeightRange == nil, let rate = learningRate.learningRate(round: round, seed: rateSeed) {
      return TrialHyperparameters(learningRate: rate, mitigationWeight: nil)
    }
    let space = searchSpace
    let point =
      switch learningRate {
      case .random: RandomSampler(dimensions: space.count, seed: searchSeed).point(round)
      case .grid: GridSampler(space: space).point(round)
      case .sobol, .bayesian: SobolSampler(dimensions: space.count, seed: searchSeed).point(round)
      }
    return TrialHyperparameters(at: point, of: self)
  }
}

extension Trial {
  /// Returns the trial with the values that a search has chosen for it.
  package func applying(_ hyperparameters: TrialHyperparameters) -> Trial {
    var trial = self
    trial.arm = arm.applying(hyperparameters.settings)
    trial.learningRate = hyperparameters.learningRate
    if let weight = hyperparameters.mitigationWeight,
      let index = arm.mitigations.firstIndex(where: { $0.weightRange != nil })
    {
      trial.arm.mitigations[index].weight = weight
    }
    return trial
  }
}
