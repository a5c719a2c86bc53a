import Conclusions
import Documents
import Statistics
import Studies
import TrialResults

/// The results of the model that a user takes away, at its operating point. The page and `summary.json` have them, and
/// so does the terminal if there are no arms to compare.
struct ModelTable {
  struct Row {
    /// The name of an external test set; `nil` for the study's own test images.
    let testSet: String?

    /// The size of the test set, such as `200 patients`.
    let size: String

    /// The estimates, one per quantity.
    let estimates: [Estimate?]

    /// The number of patients or images that each estimate rests on, such as `n = 40`; `nil` if these are all.
    let subsetSizes: [String?]

    let isPerPatient: Bool

    var name: String { testSet ?? "internal" }
  }

  let arm: ArmAnalysis
  let members: [TrialRecord]
  let quantities: [Metric.Quantity]
  let rows: [Row]

  /// The threshold for single images; `nil` for more than two classes.
  let threshold: Double?

  private let source: ImageSource
  private let isOptimistic: Bool

  /// Returns `nil` for demo datasets without an external test set.
  init?(_ evidence: Evidence) {
    guard evidence.choice != nil else { return nil }
    let experiment = evidence.experiment
    let chosen = evidence.chosenArm
    let members = experiment.members(of: chosen)
    let testSets = chosen.testSets
    let quantities: [Metric.Quantity] =
      experiment.source.format.classes.count == 2 ? [.auroc, .sensitivity, .specificity] : [.auroc, .balancedAccuracy]

    /// Returns the row of a test set, which is per patient if patients have several images.
    func row(_ testSet: String?, scope: Metric.Scope, _ scores: (Metric) -> ModelScores) -> Row? {
      let all = [scope.union(.patients), scope].map { scope in
        (scope: scope, scores: quantities.map { scores(Metric($0, scope: scope)) })
      }

      guard let chosen = all.first(where: { $0.scores.contains { !$0.byReplicate.isEmpty && $0.patientCount > 0 } })
      else { return nil }
      let noun = evidence.chosenArm.testedNoun(Metric(.auroc, scope: chosen.scope))
      let counts = chosen.scores.map(\.patientCount)
      let total = scores(Metric(.testAccuracy, scope: chosen.scope)).patientCount
      return Row(
        testSet: testSet, size: total.counted(noun), estimates: chosen.scores.map { $0.mean() },
        subsetSizes: counts.map { $0 > 0 && $0 < total ? "n\u{A0}=\u{A0}\($0)" : nil },
        isPerPatient: chosen.scope.contains(.patients))
    }

    let external = testSets.externalTests(of: experiment.name).compactMap { test in
      row(test.name, scope: .external) { testSets.only(test).scores(ofMeanOf: members, by: $0) }
    }
    let own = row(nil, scope: []) { testSets.scores(of: members, by: $0) }
    rows = external + [own].compactMap(\.self)
    guard !rows.isEmpty else { return nil }
    let operatingPoints = members.compactMap { $0.result?.operatingPoint }
    let operatingPoint = operatingPoints.isEmpty ? nil : OperatingPoint(meanOf: operatingPoints)
    threshold = operatingPoint?.threshold(ofClass: experiment.source.format.positiveClass)
    arm = chosen
    isOptimistic = evidence.choice?.isOptimistic == true
    source = experiment.source
    self.members = members
    self.quantities = quantities
  }

  var caption: String {
    let model = members.count == 1 ? "the model" : "an ensemble of \(members.count) models"
    var text = "`heatsweep predict` uses \(model) of \(arm.quotedName)."
    if let threshold {
      text += """
         It predicts \(source.positiveClassName) above a probability of \(NumberText.threshold(threshold)), \
        \(members[0].trial.experiment.origin(ofThresholdOf: arm.settings)), without the test images.
        """
      if rows.contains(where: \.isPerPatient) {
        text += " This threshold is for single images; the results per patient can have another."
      }
    }
    if members.count > 1, rows.contains(where: { $0.testSet == nil }) {
      text += " The internal test images were classified by individual models that had not seen them."
    }
    if hasSites { text += " Each site counts equally." }
    if isOptimistic { text += " The internal results are optimistic, since the search has chosen by these images." }
    return text + " With 95\u{A0}% confidence intervals."
  }

  private var hasSites: Bool { source.customDataset?.settings.folds == .sites }

  private var titles: [String] { ["test set", "size"] + quantities.map { Metric($0).title(in: source) } }

  var table: Table {
    Table(
      caption: RichText(caption.replacing("`", with: "")),
      columns: titles.enumerated().map { $0 == 0 ? .text($1) : .number($1) },
      rows: rows.map { row in
        [RichText(row.name), RichText(row.size)]
          + zip(row.estimates, row.subsetSizes).map { RichText.estimate($0, .fraction).noting($1) }
      })
  }

  /// A row per metric, and a column per test set.
  var terminalTable: TerminalTable {
    let hasExternal = rows.contains { $0.testSet != nil }
    let mean = hasSites ? "; mean of the sites" : ""
    let names = rows.map { "\($0.testSet ?? "internal test set") (\($0.size)\($0.testSet == nil ? mean : ""))" }
    // The verdict is about the single models, and so has another value.
    let ensemble = "On external images, `heatsweep predict` averages \(members.count) models, with these results:"
    let cells = quantities.enumerated().map { index, quantity in
      [Metric(quantity).title(in: source)]
        + rows.map { row -> String in
          let estimate = row.estimates[index]
          let interval = MetricUnit.fraction.text(estimate?.interval).map { " (\($0))" } ?? ""
          return MetricUnit.fraction.text(estimate?.value) + interval + (row.subsetSizes[index].map { ", \($0)" } ?? "")
        }
    }
    return TerminalTable(
      title: hasExternal && members.count > 1 ? ensemble : "", rows: [["metric (95\u{A0}% CI)"] + names] + cells,
      textColumns: 1 + rows.count)
  }
}

extension Experiment {
  /// Returns how the threshold of an arm's models is found, such as `chosen for the best balanced accuracy`.
  func origin(ofThresholdOf arm: Arm) -> String {
    if let sensitivity = evaluation.sensitivity {
      return "chosen for a sensitivity of \(NumberText.shortPercent(sensitivity))"
    }
    return arm.alwaysUsesGroups(of: source.format)
      ? "set to the frequency of the class" : "chosen for the best balanced accuracy"
  }
}

/// The field `model` of a verdict in `summary.json`.
extension ModelTable: Encodable {
  private struct Results: Encodable {
    let name: String
    let metrics: [String: [String: Double]]
  }

  private enum CodingKeys: String, CodingKey {
    case arm, trials, threshold
    case testSets = "test_sets"
  }

  func encode(to encoder: any Encoder) throws {
    var container = encoder.container(keyedBy: CodingKeys.self)
    try container.encode(arm.name, forKey: .arm)
    try container.encode(members.map(\.trial.id), forKey: .trials)
    try container.encodeIfPresent(threshold, forKey: .threshold)
    let results = rows.map { row in
      let metrics = zip(quantities, row.estimates).map { ($0.rawValue, $1?.fields(valueKey: "value") ?? [:]) }
      return Results(name: row.name, metrics: Dictionary(uniqueKeysWithValues: metrics))
    }
    try container.encode(results, forKey: .testSets)
  }
}
