import Search
import Studies

extension Arm {
  /// Returns the arm as a study file with a range of learning rates gives it.
  package func sampling(learningRates rates: ClosedRange<Double>, by sampler: SamplerKind = .random) -> Arm {
    var arm = self
    arm.settings.learningRate = rates.upperBound
    arm.search.space = SearchSpace([
      SearchDimension("learning_rate", .float(low: rates.lowerBound, high: rates.upperBound))
    ])
    arm.search.sampler = sampler
    return arm
  }
}

extension Study {
  /// Gives all arms of the first experiment a choice of learning rates.
  /// - Returns: the trials as a sampler has them that happens to take the rates in turn.
  package mutating func trials(takingLearningRatesInTurn rates: [Double]) -> [Trial] {
    let dimension = SearchDimension("learning_rate", .categorical(rates.map(SettingValue.number)))
    for index in experiments[0].arms.indices {
      experiments[0].arms[index].settings.learningRate = rates[0]
      experiments[0].arms[index].search.space = SearchSpace(rates.count > 1 ? [dimension] : [])
    }
    return trials().map { applying(["learning_rate": .number(rates[$0.round % rates.count])], to: $0) ?? $0 }
  }
}
