import Datasets
import Statistics
import Studies

/// The predictions of an arm's models for the test images that have one particular value in a metadata column, such as
/// the images of one site.
package struct ValueResults: Sendable {
  /// The concatenated predictions of the models of one `Trial.round`, in which each image is tested at most once.
  private struct Round {
    var classCount = 0
    var trueClasses: [Int] = []
    var predictedClasses: [Int] = []
    var logits: [Float] = []
    var patients: [Int] = []
  }

  package let value: String
  private let positiveClass: Int
  private let isCrossValidated: Bool

  /// The predictions, keyed by `Trial.round`. The folds of a cross-validation are pooled, since a single fold may have
  /// only a few images with this value.
  private var rounds: [Int: Round] = [:]

  /// Returns the results for each value of the column that occurs among the test images, in the order of
  /// `column.values`.
  /// - Parameter scope: `patients` to count patients, or empty to count images. A patient is assigned the column value
  ///   of the patient's first image.
  package static func all(
    of records: [TrialRecord], by column: ScreenedColumn, in testSets: TestSets, scope: Metric.Scope
  ) -> [ValueResults] {
    let positiveClass = records.first?.trial.experiment.source.format.positiveClass ?? 1
    let isCrossValidated = records.first?.trial.fold != nil
    var results = column.values.map {
      ValueResults(value: $0, positiveClass: positiveClass, isCrossValidated: isCrossValidated)
    }
    for record in records {
      guard let tested = testSets.tested(record, scope: scope).first,
        let byImage = tested.images.column(column)?.indices
      else { continue }
      let byPatient = Dictionary(zip(tested.images.patients, byImage)) { first, _ in first }
      let values = scope.contains(.patients) ? tested.patients.map { byPatient[$0] ?? 0 } : byImage
      let number = record.trial.round
      let predictions = tested.predictions
      for (value, indices) in Dictionary(grouping: values.indices, by: { values[$0] }) {
        var round = results[value].rounds[number] ?? Round(classCount: predictions.classCount)
        round.trueClasses += indices.map { predictions.trueClasses[$0] }
        round.predictedClasses += indices.map { predictions.predictedClasses[$0] }
        round.logits += indices.flatMap(predictions.logits(of:))
        round.patients += indices.map { tested.patients[$0] }
        results[value].rounds[number] = round
      }
    }
    return results.filter { !$0.rounds.isEmpty }
  }

  /// The number of images or patients.
  package var count: Int { rounds.values.map(\.trueClasses.count).max() ?? 0 }

  /// Returns the mean over the models, with its interval over the patients; `nil` if the quantity is undefined.
  package func estimate(of quantity: Metric.Quantity) -> Estimate? {
    let metrics = rounds.compactMapValues { round in
      ClassifierPredictions(
        classCount: round.classCount, trueClasses: round.trueClasses, predictedClasses: round.predictedClasses,
        logits: round.logits
      )?.withPositiveClass(positiveClass).linearized(quantity, patients: round.patients)?.clustered(by: round.patients)
    }
    // The folds were pooled above, so they are passed as a single fold.
    return ModelScores(byReplicate: metrics, foldCount: isCrossValidated ? 1 : nil, observationCount: count).mean()
  }
}
