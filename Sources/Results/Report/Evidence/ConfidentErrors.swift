import Conclusions
import Statistics
import Studies
import TrialResults

/// A test image that most of the models which were tested on it classify wrongly.
private struct Misclassification {
  let file: String
  let trueClass: Int
  let predictedClass: Int

  /// The mean of the models' logits, one per class.
  let logits: [Float]

  /// - Parameter sets: the predictions of at least one model for the same images.
  init?(image: Int, in sets: [TestSets.Tested]) {
    let trueClass = sets[0].predictions.trueClasses[image]
    let wrong = sets.map { $0.predictions.predictedClasses[image] }.filter { $0 != trueClass }
    guard 2 * wrong.count > sets.count else { return nil }
    let rows = sets.map { Array($0.predictions.logits(of: image)) }
    let logits = rows[0].indices.map { index in rows.reduce(0) { $0 + $1[index] / Float(rows.count) } }
    file = sets[0].images.files[image]
    predictedClass = wrong.max { logits[$0] < logits[$1] } ?? wrong[0]
    self.trueClass = trueClass
    self.logits = logits
  }

  /// The log-odds of the predicted class against the label.
  var margin: Float { logits[predictedClass] - logits[trueClass] }
}

extension ExperimentAnalysis {
  private static let maxNamedErrors = 20

  /// The files on which the first arm with models errs most confidently; `nil` without errors, and for demos.
  var confidentErrors: Table? {
    guard let arm = arms.first(where: { !$0.included.isEmpty }) else { return nil }
    let folds = Dictionary(grouping: arm.included) { $0.trial.fold ?? 0 }.values
    let errors = folds.flatMap { records -> [Misclassification] in
      let sets = records.flatMap { arm.testSets.tested($0, scope: []) }
      return sets.first?.images.files.indices.compactMap { Misclassification(image: $0, in: sets) } ?? []
    }
    guard !errors.isEmpty else { return nil }
    let named = errors.sorted { ($1.margin, $0.file) < ($0.margin, $1.file) }.prefix(Self.maxNamedErrors)
    let rows = named.map { error -> [RichText] in
      let probability = Double(probabilities(logits: error.logits)[error.predictedClass])
      let classes = [error.trueClass, error.predictedClass].map { source.className(at: $0) }
      return ([error.file] + classes + [NumberText.percent(probability)]).map { RichText($0) }
    }
    let title = RichText("Experiment \(name), the most confident errors (\(named.count) of \(errors.count)): ")
    return Table(
      caption: title + .arm(arm) + ". Check the labels of these files. images.csv has all predictions.",
      columns: [.text("file"), .text("label"), .text("predicted"), .number("probability")], rows: rows)
  }
}
