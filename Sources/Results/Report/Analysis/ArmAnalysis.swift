import Attribution
import Statistics
import Studies

struct ArmAnalysis: Sendable {
  let settings: Arm
  let label: ArmLabel
  let style: ArmStyle
  let records: [TrialRecord]

  /// The trials whose models are compared.
  let included: [TrialRecord]

  let counts: TrialCounts
  let testSets: TestSets
  private let source: ImageSource

  /// The results of `values(of:)` for the reported metrics, which every table and figure asks for.
  private var reportedValues: [Metric: [Double]] = [:]

  init(
    _ arm: Arm, label: ArmLabel, style: ArmStyle, in experiment: Experiment, records: [TrialRecord], metrics: [Metric],
    testSets: TestSets
  ) {
    self.testSets = testSets
    source = experiment.source
    settings = arm
    self.label = label
    self.style = style
    self.records = records
    included = records.filter(\.isIncluded)
    counts = TrialCounts(records, planned: experiment.trialsPerArm)
    for metric in metrics {
      reportedValues[metric] = values(of: metric)
    }
  }

  var name: String { settings.name }

  /// Values of the included models; empty if `unreliability(of:)` returns a reason.
  func values(of metric: Metric) -> [Double] {
    if let values = reportedValues[metric] { return values }
    return unreliability(of: metric) == nil ? included.compactMap { metric.value(of: $0) }.filter(\.isFinite) : []
  }

  /// Returns the number of included models without a value for the metric.
  func undefinedCount(of metric: Metric) -> Int {
    included.count - values(of: metric).count
  }

  /// The reason why the robust accuracy of most models is unreliable. A reason that only a few models have is ignored,
  /// since all were tested on the same masks.
  var commonUnreliability: Robustness.Unreliability? {
    let reasons = included.compactMap { $0.result?.robustness?.unreliability }.sorted { $0.rawValue < $1.rawValue }
    return reasons.count * 2 > included.count ? reasons[reasons.count / 2] : nil
  }

  /// Returns the reason why the metric cannot be determined from the masks, as a clause; `nil` if it can.
  func unreliability(of metric: Metric) -> String? {
    guard metric.quantity.changesMaskedRegions else { return nil }
    if let commonUnreliability { return commonUnreliability.text }
    let isUndefined = !included.isEmpty && included.allSatisfy { metric.value(of: $0) == nil }
    return metric == .robustAccuracy && isUndefined ? "these test images allow no test with a misleading shortcut" : nil
  }

  /// The included models by a metric, with the influence of each patient.
  func scores(of metric: Metric) -> ModelScores {
    testSets.scores(of: unreliability(of: metric) == nil ? included : [], by: metric)
  }

  /// Returns the arm's value of a metric, which all sentences, tables and figures show: the mean of all its included
  /// models. It is `nil` if `values(of:)` is empty.
  func mean(of metric: Metric) -> Double? {
    values(of: metric).isEmpty ? nil : included.mean { metric.value(of: $0) }
  }

  /// Returns `mean(of:)` with its 95 % interval: over the patients if they count as evidence, else over the models.
  func estimate(of metric: Metric) -> Estimate? {
    mean(of: metric).map { Estimate(value: $0, interval: interval(of: metric)) }
  }

  private func interval(of metric: Metric) -> ConfidenceInterval? {
    guard source.countsPatients(in: metric) else {
      return included.estimate(within: metric.quantity.range) { metric.value(of: $0) }?.interval
    }
    if let interval = scores(of: metric).mean()?.interval { return interval }
    // If the patients are unknown, a single model still has its interval over the images.
    guard included.count == 1, metric.scope.isEmpty else { return nil }
    return included[0].result?.predictionMetrics?.overall[metric.quantity]?.interval
  }

  /// The fraction of empty heatmaps above which the arm's metrics of heatmaps say little. A few empty heatmaps, such as
  /// for misclassified images, are normal.
  static let maxEmptyMapFraction = 0.1

  /// Whether the included models may not be representative.
  var hasManyExclusions: Bool { counts.excluded * 10 > counts.planned }

  /// Whether at least a quarter of the models is excluded, and fewer of another arm. Cancelled trials do not count.
  func hasLostManyMoreModels(than other: ArmAnalysis) -> Bool {
    counts.lost > other.counts.lost && counts.lost * 4 >= counts.lost + counts.included
  }

  /// The classes of which the models recognize at most 5 %, with that fraction. A high accuracy can hide them.
  var neglectedClasses: [(name: String, sensitivity: Double)] {
    // In demo datasets, the shortcut may mislead in the test images.
    guard source.customDataset != nil else { return [] }
    return source.format.classes.compactMap { name in
      let evaluations = included.compactMap { $0.result?.testByClass[name] }
      guard let first = evaluations.first, first.imageCount >= 5,
        let sensitivity = included.mean(of: { $0.result?.testByClass[name]?.accuracy }), sensitivity <= 0.05
      else { return nil }
      return (name, sensitivity)
    }
  }

  /// Values by replicate number, which matching trials share. `nil` for excluded trials and undefined values;
  /// unfinished and unreadable trials are left out.
  func outcomes(_ value: (TrialRecord) -> Double?) -> [Int: Double?] {
    let pairs = records.filter(\.hasKnownOutcome).map { record -> (Int, Double?) in
      guard record.isIncluded, let outcome = value(record), outcome.isFinite else {
        return (record.trial.replicate, nil)
      }
      return (record.trial.replicate, outcome)
    }
    return Dictionary(pairs, uniquingKeysWith: { first, _ in first })
  }

  /// Returns the fraction of heatmaps without positive values.
  func emptyMapFraction(_ method: AttributionMethodKind) -> Double? {
    let maps = included.compactMap { $0.result?.test?[method] }
    let images = maps.reduce(0) { $0 + $1.imageCount }
    return images > 0 ? Double(maps.reduce(0) { $0 + $1.emptyCount }) / Double(images) : nil
  }
}

extension ImageSource {
  /// Whether the uncertainty of a metric includes that from the test images. Demo datasets can have any number of
  /// these, and are compared over models, as in the paper (see `README.md`).
  func countsPatients(in metric: Metric) -> Bool {
    customDataset != nil || !metric.scope.isEmpty
  }
}

extension TrialCounts {
  init(_ records: [TrialRecord], planned: Int) {
    self.init(records)
    let absent = max(0, planned - self.planned)
    self.planned += absent
    pending += absent
  }

  var belowThreshold: Int { done - included }

  var finished: Int { planned - pending - (unreadable ?? 0) }

  var excluded: Int { finished - included }

  /// The number of excluded trials that speak against their arm.
  var lost: Int { belowThreshold + diverged + failed }

  /// The exclusions as text, such as "3 below the accuracy threshold, 1 diverged".
  var exclusionSummary: String { Self.list(exclusions) }

  var outcomeSummary: String { Self.list(exclusions + [(pending, "pending"), (unreadable ?? 0, "unreadable")]) }

  private var exclusions: [(count: Int, reason: String)] {
    [
      (belowThreshold, "below the accuracy threshold"), (diverged, "diverged"), (failed, "failed"),
      (cancelled ?? 0, "cancelled"),
    ]
  }

  private static func list(_ outcomes: [(count: Int, reason: String)]) -> String {
    let named = outcomes.filter { $0.count > 0 }.map { "\($0.count) \($0.reason)" }
    return named.isEmpty ? "none excluded" : named.joined(separator: ", ")
  }
}
