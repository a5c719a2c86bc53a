/// The part of a result that must be equal if a trial is trained on several hosts.
package struct ResultSummary: Codable, Sendable, Equatable {
  /// With the same one, results are equal bit by bit, unless a GPU was used.
  var instructionSet: String?

  var gpu: String?

  /// The names and fields of the columns of `results.csv` that may not differ.
  package var columns: [[String]]

  var weightsDigest: String?
  var testAccuracy: Double?
  var testImages: Int

  /// `instructionSet` and `gpu` are those that the coordinator knows. The result may claim others, to be compared less
  /// strictly.
  package init(_ record: TrialRecord, weightsDigest: String?, instructionSet: String?, gpu: String?) {
    columns = ResultsColumn.all(classes: record.trial.experiment.source.format.classes).compactMap { column in
      column.mayDiffer ? nil : column.text(record).map { [column.name, $0] }
    }
    let test = record.result?.test
    self.instructionSet = instructionSet
    self.gpu = gpu
    self.weightsDigest = weightsDigest
    testAccuracy = test?.accuracy
    testImages = test?.imageCount ?? 0
  }

  /// How this result differs from another one of the trial: `test_accuracy is 0.5 instead of 0.9`; `nil` if both agree.
  package func difference(from other: ResultSummary) -> String? {
    let isReproducible = instructionSet == other.instructionSet && gpu == nil && other.gpu == nil
    if !isReproducible, hasSimilarAccuracy(as: other) { return nil }
    let otherFields = Dictionary(other.columns.map { ($0[0], $0[1]) }) { $1 }
    // Usually, many columns differ. Of these, the accuracy says most to users.
    let changed = columns.filter { otherFields[$0[0]] != $0[1] }
    if let column = changed.first(where: { $0[0] == "test_accuracy" }) ?? changed.first {
      return "\(column[0]) is \(column[1]) instead of \(otherFields[column[0]] ?? "empty")"
    }
    let agrees = weightsDigest == other.weightsDigest && columns.count == other.columns.count
    return agrees ? nil : "the weights differ"
  }

  /// Rounding errors grow during training, so that only large differences count. Diverged training has no accuracy.
  private func hasSimilarAccuracy(as other: ResultSummary) -> Bool {
    guard let testAccuracy, let otherAccuracy = other.testAccuracy else { return testAccuracy == other.testAccuracy }
    return abs(testAccuracy - otherAccuracy) <= accuracyTolerance
  }

  /// Three standard errors of the difference between two accuracies of 50 %, and at least 0.1.
  private var accuracyTolerance: Double { max(0.1, 3 * (0.5 / Double(max(1, testImages))).squareRoot()) }
}

extension ResultsColumn {
  var mayDiffer: Bool { name == "attempts" || name.hasPrefix("worker") || name.hasSuffix("_seconds") }
}

extension Study {
  /// The trials that are trained on a second host: the fraction `verifiedFraction`, chosen at random. Workers know the
  /// seed, and could return wrong results of all other trials.
  package func selectVerifiedTrials() -> Set<Int> {
    let numbers = trials().map(\.number)
    let count = Int((verifiedFraction * Double(numbers.count)).rounded(.up))
    return Set(numbers.shuffled().prefix(count))
  }
}
