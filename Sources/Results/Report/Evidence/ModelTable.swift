import Attribution
import Conclusions
import Documents
import Statistics
import Studies
import TrialResults

/// The decision threshold and the results of the model that `predict` uses, for the report and for `summary.json`. On
/// an external test set, the results are measured for the ensemble, so they differ from the mean over its members.
struct ModelTable: Encodable {
  struct Row: Encodable {
    /// The name of an external test set, or `internal`.
    let name: String

    /// The estimates, keyed by `Metric.columnName(in:)`.
    let metrics: [String: Estimate]

    /// The same estimates with their titles, which say whether they are computed per patient.
    let cells: [(quantity: Quantity, title: String, estimate: Estimate)]

    /// The lowest and the highest threshold at which the metrics were measured; empty for more than two classes.
    let thresholds: [Double]

    var thresholdText: String {
      thresholds.isEmpty ? "–" : thresholds.map(NumberText.threshold).uniqued().joined(separator: " to ")
    }

    private enum CodingKeys: CodingKey { case name, metrics, thresholds }
  }

  private static let quantities: [Quantity] =
    [.auroc, .balancedAccuracy, .sensitivity, .specificity] + Quantity.ordinalQuantities

  let experiment: String
  let arm: String
  let trials: [String]

  /// The ensemble's threshold for single images; `nil` for more than two classes.
  let threshold: Double?

  let testSets: [Row]

  private let positiveClass: String

  /// What the thresholds apply to.
  private let classified: String

  private enum CodingKeys: CodingKey { case experiment, arm, trials, threshold, testSets }

  /// Returns `nil` if the chosen arm has no trained model.
  init?(_ experiment: ExperimentAnalysis) {
    let chosen = experiment.chosenArm
    let members = experiment.members(of: chosen)
    guard !members.isEmpty else { return nil }
    self.experiment = experiment.name
    arm = chosen.name
    positiveClass = experiment.source.lacksPositiveClass ? experiment.source.positiveClassName.inQuotes : "positive"
    let hasPatients = experiment.testSets.contains { $0.accuracy.scope.contains(.patients) }
    classified = hasPatients ? "an image or, for metrics per patient, a patient" : "an image"
    trials = members.map(\.trial.id)
    let points = members.compactMap { $0.result?.test?.operatingPoint }
    threshold =
      points.isEmpty ? nil : OperatingPoint(meanOf: points).threshold(ofClass: experiment.source.format.positiveClass)
    testSets = experiment.testSets.map { set in
      let source = experiment.source
      let table = set.arms[0].table
      let scope = set.accuracy.scope.subtracting(.external)
      let cells = Self.quantities.filter { experiment.settings.evaluates(Metric($0)) }.compactMap { quantity in
        let metric = Metric(quantity, scope: set.accuracy.scope)
        let estimate = set.name == nil ? chosen.estimate(of: metric) : table.estimate(ofMeanOf: members, by: metric)
        return estimate.map { (quantity, Metric(quantity, scope: scope).title(in: source), $0) }
      }
      let metrics = cells.map { quantity, _, estimate in (Metric(quantity).columnName(in: source), estimate) }
      let tests =
        set.name == nil
        ? chosen.included.flatMap { table.tests(of: $0, scope: scope) }
        : table.tests(ofMeanOf: members, scope: set.accuracy.scope)
      let thresholds = tests.flatMap(\.outcomes.thresholds)
      return Row(
        name: set.name ?? "internal", metrics: Dictionary(uniqueKeysWithValues: metrics), cells: cells,
        thresholds: [thresholds.min(), thresholds.max()].compactMap(\.self).uniqued())
    }
  }

  var table: Table {
    // One test set may have patients, and another only images.
    let shown = Self.quantities.flatMap { quantity in
      testSets.flatMap(\.cells).filter { $0.quantity == quantity }.uniqued(by: \.title)
    }
    return Table(
      caption: """
        The model that predict uses, with 95\u{A0}% confidence intervals. It is an ensemble if it has several members. \
        The internal results are those of the single members, each at its own threshold, on images that they had not \
        seen. The threshold is the probability above which \(classified) is classified as \(positiveClass).
        """,
      columns: [.text("arm"), .text("test set"), .number("threshold")] + shown.map { .number($0.title) },
      rows: testSets.map { row in
        [
          RichText(arm).noting(trials.count.counted("member")), RichText(row.name),
          RichText(row.thresholdText),
        ]
          + shown.map { column in
            .estimate(row.cells.first { $0.title == column.title }?.estimate, column.quantity.unit)
          }
      })
  }
}
