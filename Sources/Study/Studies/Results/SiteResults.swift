import DatasetSources
import Statistics

/// The predictions of an arm's models for the test images of one site.
package struct SiteResults: Sendable {
  /// The predictions of the models that together have tested each image at most once.
  private struct Round {
    var classCount = 0
    var trueClasses: [Int] = []
    var predictedClasses: [Int] = []
    var logits: [Float] = []
    var patients: [Int] = []
  }

  package let site: String

  /// The folds of a cross-validation are joined, since each has only a few images of a site.
  private var rounds: [Int: Round] = [:]

  /// Returns the results of all sites, sorted by name; empty if the images have none.
  /// - Parameter scope: `patients` to count patients, or empty to count images.
  package static func all(of records: [TrialRecord], in testSets: TestSets, scope: Metric.Scope) -> [SiteResults] {
    var results: [String: SiteResults] = [:]
    for record in records {
      guard let tested = testSets.tested(record, scope: scope).first, let imageSites = tested.images.sites else {
        continue
      }
      let byPatient = Dictionary(zip(tested.images.patients, imageSites)) { first, _ in first }
      let sites = scope.contains(.patients) ? tested.patients.map { byPatient[$0] ?? "" } : imageSites
      let number = record.trial.replicate / (record.trial.experiment.source.foldCount ?? 1)
      let predictions = tested.predictions
      for (site, indices) in Dictionary(grouping: sites.indices, by: { sites[$0] }) {
        var round = results[site]?.rounds[number] ?? Round(classCount: predictions.classCount)
        round.trueClasses += indices.map { predictions.trueClasses[$0] }
        round.predictedClasses += indices.map { predictions.predictedClasses[$0] }
        round.logits += indices.flatMap(predictions.logits(of:))
        round.patients += indices.map { tested.patients[$0] }
        results[site, default: SiteResults(site: site)].rounds[number] = round
      }
    }
    return ClassName.sorted(Set(results.keys)).compactMap { results[$0] }
  }

  /// The number of images or patients.
  package var count: Int { rounds.values.map(\.trueClasses.count).max() ?? 0 }

  /// Returns the mean over the models, with its interval over the patients; `nil` if the quantity is undefined.
  package func estimate(of quantity: Metric.Quantity) -> Estimate? {
    let metrics = rounds.compactMapValues { round in
      ClassifierPredictions(
        classCount: round.classCount, trueClasses: round.trueClasses, predictedClasses: round.predictedClasses,
        logits: round.logits)?.linearized(quantity)?.clustered(by: round.patients)
    }
    let patientCount = Set(rounds.values.flatMap(\.patients)).count
    return ModelScores(byReplicate: metrics, foldCount: nil, patientCount: patientCount)
      .mean()
  }
}
