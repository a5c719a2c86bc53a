import Statistics

/// The one way in which the values of several models become one figure. It is the mean, since that is what the tests
/// compare. Models without a finite value are left out, and the folds of a cross-validation count equally.
extension [TrialRecord] {
  /// Returns the mean of a value over models of one experiment; `nil` if none has a value.
  package func mean(of value: (TrialRecord) -> Double?) -> Double? {
    scores(by: value).mean()?.value
  }

  /// Returns the mean with its 95 % interval over the models, limited to the values that are possible.
  package func estimate(within range: ClosedRange<Double>, of value: (TrialRecord) -> Double?) -> Estimate? {
    var models = scores(by: value)
    models.range = range
    guard let mean = models.mean() else { return nil }
    return Estimate(value: mean.value, interval: models.intervalOverModels)
  }

  private func scores(by value: (TrialRecord) -> Double?) -> ModelScores {
    let foldCount = first?.trial.experiment.source.foldCount
    let period = foldCount ?? 1
    var values: [Int: Double] = [:]
    // A record takes kilobytes to copy, which `enumerated()` would do several times.
    for index in indices {
      guard let number = value(self[index]), number.isFinite else { continue }
      // Models of different arms share their replicates, so each gets a number of its own in the same fold.
      values[index * period + self[index].trial.replicate % period] = number
    }
    return ModelScores(values: values, foldCount: foldCount)
  }
}

extension [Double] {
  /// The arithmetic mean; `nil` if there are no numbers.
  var mean: Double? { isEmpty ? nil : reduce(0, +) / Double(count) }
}
