import Statistics

/// All outputs combine the values of several models by these functions. They use the mean, since the significance tests
/// compare means. Models without a finite value are left out, and the folds of a cross-validation count equally.
extension [TrialRecord] {
  /// Returns the mean of a value over models of one experiment; `nil` if none has a value.
  package func mean(of value: (TrialRecord) -> Double?) -> Double? {
    scores(map(value)).mean()?.value
  }

  /// Returns the `ModelScores` for these records, which must belong to one experiment.
  /// - Parameter values: one value per record, or `nil` to leave the record out.
  package func scores(_ values: [Double?]) -> ModelScores {
    let foldCount = first?.trial.experiment.source.foldCount
    var numbered: [Int: Double] = [:]
    for index in indices {
      guard let value = values[index], value.isFinite else { continue }
      // Models of different arms can have the same replicate number. Each model therefore gets a unique key for which
      // `key % foldCount` is still the model's fold.
      numbered[foldCount.map { index * $0 + self[index].trial.replicate % $0 } ?? index] = value
    }
    return ModelScores(values: numbered, foldCount: foldCount)
  }
}
