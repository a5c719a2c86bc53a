/// A setting whose value differs between the trials of an arm.
struct Sampling {
  enum Source {
    case range(low: Double, high: Double)

    /// Values that the trials take in turn.
    case values([Double])
  }

  /// The field of a `SettingColumn`.
  let setting: String

  let source: Source

  /// Whether a trial's value is unknown until the trial begins.
  let isChosenBySearch: Bool

  /// The bounds of the range, or all values.
  var limits: [Double] {
    switch source {
    case .range(let low, let high): [low, high]
    case .values(let values): values
    }
  }
}

extension Arm {
  /// The learning rate, the weight of the mitigation and the ranges, unless they have a single value.
  var samplings: [Sampling] {
    let rates: Sampling.Source =
      switch learningRate {
      case .grid(let values): .values(values)
      case .random(let low, let high), .sobol(let low, let high), .bayesian(let low, let high):
        .range(low: low, high: high)
      }
    var all = [Sampling(setting: "learning_rate", source: rates, isChosenBySearch: learningRate.isChosenBySearch)]
    if let mitigationWeightRange {
      let weights: Sampling.Source =
        switch mitigationWeightRange {
        case .between(let low, let high): .range(low: low, high: high)
        case .values(let values): .values(values)
        }
      all.append(
        Sampling(setting: "mitigation.weight", source: weights, isChosenBySearch: learningRate.isChosenBySearch))
    }
    all += ranges.map { range in
      Sampling(
        setting: range.setting, source: .range(low: range.low, high: range.high),
        isChosenBySearch: range.sampler == .bayesian)
    }
    return all.filter { Set($0.limits).count > 1 }
  }
}
