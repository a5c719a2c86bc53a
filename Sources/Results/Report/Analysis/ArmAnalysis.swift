import Attribution
import Statistics
import Studies

struct ArmAnalysis: Sendable {
  let settings: Arm
  let label: ArmLabel
  let style: ArmStyle
  let records: [TrialRecord]

  /// Those that are compared.
  let included: [TrialRecord]

  let counts: TrialCounts
  private var medians: [Metric: Estimate] = [:]

  init(
    _ arm: Arm, label: ArmLabel, style: ArmStyle, plannedTrials: Int, records: [TrialRecord], metrics: [Metric],
    resampling: Resampling
  ) {
    settings = arm
    self.label = label
    self.style = style
    self.records = records
    included = records.filter(\.isIncluded)
    counts = TrialCounts(records, planned: plannedTrials)
    for metric in metrics {
      medians[metric] = Estimate(medianOf: values(of: metric), resampling)
    }
  }

  var name: String { settings.name }

  /// Values of the included models; empty if `doubt(about:)` returns a reason.
  func values(of metric: Metric) -> [Double] {
    doubt(about: metric) == nil ? included.compactMap { metric.value(of: $0) }.filter(\.isFinite) : []
  }

  /// Number of included models without a value.
  func undefinedCount(of metric: Metric) -> Int {
    included.count - values(of: metric).count
  }

  /// The doubt about most models, which were tested on the same masks: that about a single one does not matter.
  var mainDoubt: Robustness.Doubt? {
    let doubts = included.compactMap { $0.result?.robustness?.doubt }.sorted { $0.rawValue < $1.rawValue }
    return doubts.count * 2 > included.count ? doubts[doubts.count / 2] : nil
  }

  /// Why the metric can't be determined from the masks, as a clause.
  func doubt(about metric: Metric) -> String? {
    guard metric.quantity.changesMaskedRegions else { return nil }
    if let mainDoubt { return mainDoubt.text }
    let isUndefined = !included.isEmpty && included.allSatisfy { metric.value(of: $0) == nil }
    return metric == .robustAccuracy && isUndefined ? "these test images allow no test with a misleading shortcut" : nil
  }

  /// Median over the included models with its bootstrap interval; `nil` for metrics that aren't reported.
  func median(of metric: Metric) -> Estimate? {
    medians[metric]
  }

  /// Values by replicate number, which matching trials share. `nil` for excluded trials and undefined values;
  /// unfinished and unreadable trials are left out.
  func outcomes(_ value: (TrialRecord) -> Double?) -> [Int: Double?] {
    Dictionary(
      records.filter(\.hasKnownOutcome).map { record in
        (record.trial.replicate, record.isIncluded ? value(record).flatMap { $0.isFinite ? $0 : nil } : nil)
      }, uniquingKeysWith: { first, _ in first })
  }

  /// Fraction of heatmaps without positive values.
  func emptyMapFraction(_ method: AttributionMethodKind) -> Double? {
    let maps = included.compactMap { $0.result?.test?[method] }
    let images = maps.reduce(0) { $0 + $1.imageCount }
    return images > 0 ? Double(maps.reduce(0) { $0 + $1.emptyCount }) / Double(images) : nil
  }
}

extension Estimate {
  /// A median with its bootstrap interval, which a single value doesn't have; `nil` for no values.
  init?(medianOf values: [Double], _ resampling: Resampling) {
    guard let first = values.first else { return nil }
    self = (try? bootstrapMedian(values, resampling)) ?? Estimate(value: first)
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

  /// "3 below the accuracy threshold, 1 diverged".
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
