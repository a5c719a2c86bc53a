import Search

/// The hyperparameters that a search chose for one trial.
public struct TrialHyperparameters: Codable, Sendable, Equatable {
  public var learningRate: Double

  /// `nil` if the study does not search it.
  public var mitigationWeight: Double?

  public init(learningRate: Double, mitigationWeight: Double?) {
    self.learningRate = learningRate
    self.mitigationWeight = mitigationWeight
  }

  /// - Parameter space: see `Arm.searchSpace`.
  init(at point: [Double], in space: [SearchDimension]) {
    learningRate = space[0].value(at: point[0])
    mitigationWeight = space.count > 1 ? space[1].value(at: point[1]) : nil
  }

  /// The inverse of `init(at:in:)`; `nil` if the space does not contain the values.
  func point(in space: [SearchDimension]) -> [Double]? {
    let values = [learningRate] + (mitigationWeight.map { [$0] } ?? [])
    let point = zip(space, values).compactMap { $0.position(of: $1) }
    return point.count == space.count ? point : nil
  }
}

extension Arm {
  /// The dimensions of a search: the learning rate and, if the study searches it, the weight of the mitigation.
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
    return switch mitigationWeightRange {
    case .between(let low, let high): [rate, between(low, high)]
    case .values(let values): [rate, .choices(values)]
    case nil: [rate]
    }
  }

  /// The hyperparameters of one trial. For an adaptive search, those that it would choose if no trial had finished.
  /// - Parameter searchSeed: the same for all arms, so that arms with equal search spaces get equal hyperparameters.
  func hyperparameters(replicate: Int, rateSeed: UInt64, searchSeed: UInt64) -> TrialHyperparameters {
    // If the study searches mitigation weights too, both hyperparameters come from one search space.
    if mitigationWeightRange == nil, let rate = learningRate.learningRate(replicate: replicate, seed: rateSeed) {
      return TrialHyperparameters(learningRate: rate, mitigationWeight: nil)
    }
    let space = searchSpace
    let point =
      switch learningRate {
      case .random: RandomSampler(dimensions: space.count, seed: searchSeed).point(replicate)
      case .grid: GridSampler(space: space).point(replicate)
      case .sobol, .bayesian: SobolSampler(dimensions: space.count, seed: searchSeed).point(replicate)
      }
    return TrialHyperparameters(at: point, in: space)
  }
}

extension Trial {
  public func applying(_ hyperparameters: TrialHyperparameters) -> Trial {
    var trial = self
    trial.learningRate = hyperparameters.learningRate
    if let weight = hyperparameters.mitigationWeight,
      let index = arm.mitigations.firstIndex(where: { $0.weightRange != nil })
    {
      trial.arm.mitigations[index].weight = weight
    }
    trial.experiment.arms = [trial.arm]
    return trial
  }
}
