import Files
import Foundation
import Statistics
import Studies

/// `summary.json`: trial counts and planned comparisons with all statistics, for scripts.
struct Summary: Encodable {
  let study: String
  let question: String?
  let finding: String
  let seed: UInt64
  let bootstrap: Resampling

  /// `nil` if the full study was run.
  let subset: [String: Int]?

  let trials: TrialCounts
  let groups: [ArmSummary]
  let comparisons: [ComparisonSummary]

  /// Planned comparisons without a result. As in `comparisons`, `a` is the reference and `b` the arm.
  let notCompared: [[String: String]]

  let versions: SoftwareVersions

  struct ArmSummary: Encodable {
    let experiment: String
    let arm: String
    let trials: TrialCounts

    /// Fraction of finished trials without a usable model, which comparisons exclude; `nil` if none is finished.
    let failureRate: RateInterval?

    /// Medians of the included models and the ends of their 95 % bootstrap intervals, by metric.
    let medians: [String: [String: Double]]

    /// Medians of the prediction metrics by subgroup of the images.
    let subgroups: [String: [String: Double]]?

    /// Test images by true and predicted class, in the order of `classes`, over all included models.
    let confusionMatrix: [[Int]]?

    let classes: [String]

    enum CodingKeys: String, CodingKey {
      case experiment, arm, trials, medians, subgroups, classes
      case failureRate = "failure_rate"
      case confusionMatrix = "confusion_matrix"
    }

    init(_ experiment: ExperimentAnalysis, _ arm: ArmAnalysis) {
      self.experiment = experiment.name
      self.arm = arm.name
      trials = arm.counts
      failureRate = try? rateInterval(arm.counts.excluded, of: arm.counts.finished)
      medians = Dictionary(
        uniqueKeysWithValues: experiment.metrics.compactMap { metric in
          arm.median(of: metric).map { median in
            let values: [String: Double?] = [
              "median": median.value, "lower": median.interval?.lower, "upper": median.interval?.upper,
            ]
            return (metric.name, values.compactMapValues(\.self))
          }
        })
      classes = experiment.source.format.classes
      confusionMatrix = arm.confusion(classCount: classes.count)?.counts
      var values: [String: [String: [Double]]] = [:]
      for metrics in arm.included.compactMap({ $0.result?.predictionMetrics }) {
        for (group, estimates) in metrics.byGroup {
          for (quantity, estimate) in estimates {
            values[group, default: [:]][quantity.rawValue, default: []].append(estimate.value)
          }
        }
      }
      subgroups = values.isEmpty ? nil : values.mapValues { $0.compactMapValues { try? median($0) } }
    }
  }

  enum CodingKeys: String, CodingKey {
    case study, question, finding, seed, bootstrap, subset, trials, groups, comparisons, versions
    case notCompared = "not_compared"
  }

  init(_ report: StudyReport) {
    let study = report.study
    let analysis = report.analysis
    self.study = study.name
    question = study.question
    seed = study.seed
    finding = report.finding
    bootstrap = analysis.resampling
    trials = analysis.counts
    subset = study.subset.map { subset in
      let values: [String: Int?] = [
        "trials_per_arm": subset.trialsPerArm, "images_per_split": subset.imagesPerSplit,
        "full_study_trials": study.fullTrialCount,
      ]
      return values.compactMapValues(\.self)
    }
    groups = analysis.experiments.flatMap { experiment in experiment.arms.map { ArmSummary(experiment, $0) } }
    comparisons = analysis.comparisons.filter { $0.statistics != nil }.map { ComparisonSummary(comparison: $0) }
    notCompared = analysis.comparisons.compactMap { comparison in
      comparison.skipReason.map {
        [
          "experiment": comparison.experiment.name, "metric": comparison.metric.name, "a": comparison.reference.name,
          "b": comparison.arm.name, "reason": $0,
        ]
      }
    }
    versions = report.versions
  }

  func json() throws -> Data {
    try JSONEncoder.pretty.encode(self) + Data("\n".utf8)
  }
}

/// A planned comparison: the fields that `heatsweep compare` also writes, and those that only studies have. `a` is the
/// reference and `b` the arm. Undefined statistics are null.
struct ComparisonSummary: Encodable {
  let comparison: ArmComparison

  private struct Key: CodingKey {
    let stringValue: String

    var intValue: Int? { nil }

    init(stringValue: String) {
      self.stringValue = stringValue
    }

    init?(intValue: Int) {
      nil
    }
  }

  func encode(to encoder: any Encoder) throws {
    let metric = comparison.metric
    let arm = comparison.arm
    let reference = comparison.reference
    if let statistics = comparison.statistics {
      try Comparison(
        experiment: comparison.experiment.name, metric: metric.name, a: reference.name, b: arm.name,
        statistics: statistics
      ).encode(to: encoder)
    }
    // Adds keys to the same JSON object.
    var container = encoder.container(keyedBy: Key.self)

    func add(_ key: String, _ value: some Encodable) throws {
      try container.encode(value, forKey: Key(stringValue: key))
    }

    try add("is_primary", comparison.isPrimary)
    try add("is_exploratory", comparison.isExploratory)
    try add("is_significant", comparison.isSignificant)
    try add("p_holm", comparison.adjustedP)
    // Included models without a value, and the fraction of empty maps.
    try add("undefined_a", reference.undefinedCount(of: metric))
    try add("undefined_b", arm.undefinedCount(of: metric))
    try add("empty_a", metric.method.flatMap(reference.emptyMapFraction))
    try add("empty_b", metric.method.flatMap(arm.emptyMapFraction))
    try add("excluding_empty_maps", comparison.excludingEmptyMaps)
    try add("worst_rank", comparison.worstRank)
    try add("worst_rank_p_holm", comparison.adjustedWorstRankP)
  }
}
