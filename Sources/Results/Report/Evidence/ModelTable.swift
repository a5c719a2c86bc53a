import Attribution
import Conclusions
import Documents
import Statistics
import Studies
import TrialResults

/// The threshold and the results of the model that a user takes away, for the page and for `summary.json`.
///
/// On an external test set, these are the results of the ensemble, and so differ from the mean of its single models.
struct ModelTable: Encodable {
  struct Row: Encodable {
    /// The name of an external test set, or `internal`.
    let name: String

    /// The estimates by the name of their quantity.
    let metrics: [String: Estimate]
  }

  private static let quantities: [Quantity] = [.auroc, .balancedAccuracy, .sensitivity, .specificity]

  let experiment: String
  let arm: String
  let trials: [String]

  /// The threshold for single images; `nil` for more than two classes.
  let threshold: Double?

  let testSets: [Row]

  /// Fails without a model.
  init?(_ experiment: ExperimentAnalysis) {
    let chosen = experiment.chosenArm
    let members = experiment.members(of: chosen)
    guard !members.isEmpty else { return nil }
    self.experiment = experiment.name
    arm = chosen.name
    trials = members.map(\.trial.id)
    let points = members.compactMap { $0.result?.operatingPoint }
    threshold =
      points.isEmpty ? nil : OperatingPoint(meanOf: points).threshold(ofClass: experiment.source.format.positiveClass)
    testSets = experiment.testSets.map { set in
      let estimates = Self.quantities.map { quantity -> (String, Estimate?) in
        let metric = Metric(quantity, scope: set.accuracy.scope)
        return (
          quantity.rawValue,
          set.name == nil
            ? chosen.estimate(of: metric) : set.arms[0].testSets.scores(ofMeanOf: members, by: metric).mean()
        )
      }
      return Row(
        name: set.name ?? "internal", metrics: Dictionary(uniqueKeysWithValues: estimates).compactMapValues(\.self))
    }
  }

  var table: Table {
    let shown = Self.quantities.filter { quantity in testSets.contains { $0.metrics[quantity.rawValue] != nil } }
    return Table(
      caption: """
        The model that predict uses, with 95\u{A0}% confidence intervals. It is an ensemble if it has several members. \
        The internal results are those of the single members, on images that they had not seen. The threshold is the \
        probability above which an image is positive.
        """,
      columns: [.text("arm"), .number("threshold"), .text("test set")] + shown.map { .number($0.title) },
      rows: testSets.map { row in
        [
          RichText(arm).noting(trials.count.counted("member")), RichText(threshold.map(NumberText.threshold) ?? "–"),
          RichText(row.name),
        ]
          + shown.map { .estimate(row.metrics[$0.rawValue], .fraction) }
      })
  }
}
