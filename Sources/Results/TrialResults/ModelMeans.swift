import Statistics

/// The one way in which the values of several models become one figure. It is the mean, since that is what the tests
/// compare. Models without a finite value are left out, and the folds of a cross-validation count equally.
extension [TrialRecord] {
  /// Returns the mean of a value over models of one experiment; `nil` if none has a value.
  package func mean(of value: (TrialRecord) -> Double?) -> Double? {
    scores(map(value)).mean()?.value
  }

  /// Returns the scores of models of one experiment, from a value per record.
  package func scores(_ values: [Double?]) -> ModelScores {
    let foldCount = first?.trial.experiment.source.foldCount
    var numbered: [Int: Double] = [:]
    for index in indices {
      guard let value = values[index], value.isFinite else { continue }
      // Models of different arms share their replicates, so each gets a number of its own in the same fold.
      numbered[foldCount.map { index * $0 + self[index].trial.replicate % $0 } ?? index] = value
    }
    return ModelScores(values: numbered, foldCount: foldCount)
  }
}

extension [Double] {
  /// The arithmetic mean; `nil` if there are no numbers.
  package var mean: Double? { isEmpty ? nil : reduce(0, +) / Double(count) }
}
