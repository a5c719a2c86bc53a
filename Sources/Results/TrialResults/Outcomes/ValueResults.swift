import Attribution
import DatasetSources
import Datasets
import Statistics
import Studies

/// The outcomes of an arm's models for the test images that have one particular value in a metadata column, such as
/// the images of one site.
package struct ValueResults: Sendable {
  package let value: String
  private let isCrossValidated: Bool

  /// The outcomes by `Trial.round`. Its folds are pooled, since each may have only a few images with this value.
  private var rounds: [Int: Outcomes] = [:]

  /// Returns the results for each value of the column that occurs among the test images, in the order of
  /// `column.values`.
  /// - Parameter scope: `patients` to count patients, each with the value of the first image; empty to count images.
  package static func all(
    of records: [TrialRecord], by column: ScreenedColumn, in table: OutcomeTable, scope: Metric.Scope
  ) -> [ValueResults] {
    var results = column.values.map { ValueResults(value: $0, isCrossValidated: records.first?.trial.fold != nil) }
    for record in records {
      guard let test = table.tests(of: record, scope: scope).first, let values = test.images.column(column)?.indices
      else { continue }
      let round = record.trial.round
      for (value, rows) in Dictionary(grouping: 0..<test.outcomes.count, by: { values[test.outcomes.images[$0]] }) {
        let parts = [results[value].rounds[round], test.outcomes.subset(rows)].compactMap(\.self)
        results[value].rounds[round] = Outcomes(pooling: parts)
      }
    }
    return results.filter { !$0.rounds.isEmpty }
  }

  /// The number of images or patients.
  package var count: Int { rounds.values.map(\.count).max() ?? 0 }

  /// Returns the mean over the models, with its interval over the patients; `nil` if the quantity is undefined.
  package func estimate(of quantity: Quantity) -> Estimate? {
    ModelScores(rounds: rounds, by: quantity, isCrossValidated: isCrossValidated).mean()
  }
}

extension ModelScores {
  /// - Parameter rounds: the outcomes by `Trial.round`. Their folds are pooled, and so count as a single one.
  init(rounds: [Int: Outcomes], by quantity: Quantity, isCrossValidated: Bool) {
    self.init(
      byReplicate: rounds.compactMapValues { quantity.score(of: $0)?.clustered(by: $0.patients) },
      foldCount: isCrossValidated ? 1 : nil, observationCount: rounds.values.map(\.count).max() ?? 0)
  }
}
