import Search

/// The range of mitigation weights that a study searches.
public enum MitigationWeightRange: Codable, Sendable, Equatable {
  /// Log-uniform between the bounds.
  case between(low: Double, high: Double)

  case values([Double])

  /// The bounds or all values.
  var limits: [Double] {
    switch self {
    case .between(let low, let high): [low, high]
    case .values(let values): values
    }
  }

  /// Reads `{low: , high: }` or `{values: [...]}`.
  init(_ field: StudyField) throws {
    let fields = try field.fields(known: ["low", "high", "values"])
    guard let list = fields["values"] else {
      // Positive, since weights between the bounds are sampled on a logarithmic scale.
      let (low, high) = try fields.bounds(in: 1e-9...StudyLimits.mitigationWeight.upperBound)
      self = .between(low: low, high: high)
      return
    }
    if let field = fields["low"] ?? fields["high"] {
      throw field.error("cannot be combined with `values`; remove one of them")
    }
    var values: [Double] = []
    for item in try list.items(expected: "numbers") {
      let value = try item.number(in: StudyLimits.mitigationWeight)
      guard !values.contains(value) else { throw item.error("duplicate value \(value)") }
      values.append(value)
    }
    self = .values(values)
  }
}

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
    return switch mitigation?.weightRange {
    case .between(let low, let high): [rate, between(low, high)]
    case .values(let values): [rate, .choices(values)]
    case nil: [rate]
    }
  }

  /// The hyperparameters of one trial. For an adaptive search, those that it would choose if no trial had finished.
  /// - Parameter searchSeed: the same for all arms, so that arms with equal search spaces get equal hyperparameters.
  func hyperparameters(replicate: Int, rateSeed: UInt64, searchSeed: UInt64) -> TrialHyperparameters {
    // If the study searches mitigation weights too, both hyperparameters come from one search space.
    if mitigation?.weightRange == nil, let rate = learningRate.learningRate(replicate: replicate, seed: rateSeed) {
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
    if let weight = hyperparameters.mitigationWeight { trial.arm.mitigation?.weight = weight }
    trial.experiment.arms = [trial.arm]
    return trial
  }
}
