import Conclusions
import Statistics
import TrialResults

/// `summary.json`: trial counts and planned comparisons with all statistics, for scripts.
struct Summary: Encodable {
  let study: String
  let question: String?
  let finding: String

  /// The conclusions, beginning with the one that `finding` words, and the digest of the results that they are about.
  let conclusions: [Conclusion]
  let resultsDigest: String

  /// The best configurations of each search.
  let rankings: [RankingTable]

  /// The table of each conclusion.
  let verdicts: [VerdictSummary]

  /// The columns that are associated with the class, and the groups.
  let columns: [ColumnSummary]

  let caveats: [String]
  let seed: UInt64

  /// The limits of the subset that was run; `nil` if the full study was run.
  let subset: [String: Int]?

  let trials: TrialCounts
  let arms: [ArmSummary]
  let comparisons: [ComparisonSummary]

  /// Planned comparisons without a result.
  let notCompared: [[String: String]]

  let versions: SoftwareVersions

  struct ArmSummary: Encodable {
    let experiment: String
    let arm: String
    let trials: TrialCounts

    /// Fraction of finished trials without a usable model, which comparisons exclude; `nil` if none is finished.
    let failureRate: RateInterval?

    /// The means of the included models and the ends of their 95 % intervals, by metric.
    let means: [String: [String: Double]]

    /// Test images by true and predicted class, in the order of `classes`, as the mean of the models.
    let confusionMatrix: [[Double]]?

    let classes: [String]

    init(_ experiment: ExperimentAnalysis, _ arm: ArmAnalysis) {
      self.experiment = experiment.name
      self.arm = arm.name
      trials = arm.counts
      failureRate = try? rateInterval(arm.counts.excluded, of: arm.counts.finished)
      var means: [String: [String: Double]] = [:]
      for metric in experiment.metrics {
        means[metric.name] = arm.estimate(of: metric)?.fields(valueKey: "mean")
      }
      self.means = means
      classes = experiment.source.format.classes
      confusionMatrix = arm.confusion()?.counts
    }
  }

  init(_ report: StudyReport) {
    let study = report.study
    let analysis = report.analysis
    self.study = study.name
    question = study.question
    seed = study.seed
    finding = report.finding
    verdicts = zip(analysis.evidence, report.findings.experiments).map { VerdictSummary($0, sentence: $1.mainResult) }
    conclusions = report.conclusions
    rankings = analysis.experiments.map(\.leaderboard).compactMap(RankingTable.init)
    resultsDigest = report.resultsDigest
    columns = report.columns.map(ColumnSummary.init)
    caveats = report.caveats + report.findings.furtherCaveats
    trials = analysis.counts
    subset = study.subset.map { subset in
      let values: [String: Int?] = [
        "trials_per_arm": subset.trialsPerArm, "images_per_split": subset.imagesPerSplit,
        "full_study_trials": study.fullTrialCount,
      ]
      return values.compactMapValues(\.self)
    }
    arms = analysis.experiments.flatMap { experiment in experiment.arms.map { ArmSummary(experiment, $0) } }
    comparisons = analysis.comparisons.filter { $0.test != nil }.map { ComparisonSummary(comparison: $0) }
    notCompared = analysis.comparisons.compactMap { comparison -> [String: String]? in
      guard let reason = comparison.skipReason else { return nil }
      return [
        "experiment": comparison.experiment.name, "metric": comparison.metric.name,
        "reference": comparison.reference.name,
        "arm": comparison.arm.name, "reason": reason,
      ]
    }
    versions = report.versions
  }
}

/// The summary of a comparison. Its difference is the arm minus the reference. Undefined statistics are null. A test
/// over the models alone has a field `rank_test` with what `heatsweep compare` writes for `results.csv`.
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
    var container = encoder.container(keyedBy: Key.self)

    func add(_ key: String, _ value: some Encodable) throws {
      try container.encode(value, forKey: Key(stringValue: key))
    }

    try add("experiment", comparison.experiment.name)
    try add("metric", metric.name)
    if let testSet = comparison.testSet { try add("test_set", testSet) }
    try add("reference", reference.name)
    try add("arm", arm.name)
    if let effect = comparison.effect {
      try add("test", comparison.pooled == nil ? "models" : "patients_and_models")
      try add("reference_mean", comparison.referenceMean)
      try add("arm_mean", comparison.armMean)
      try add("difference", effect.difference.value)
      try add("difference_lower", effect.difference.interval?.lower)
      try add("difference_upper", effect.difference.interval?.upper)
      try add("p", effect.p)
    }
    if let statistics = comparison.statistics {
      let rankTest = Comparison(
        experiment: comparison.experiment.name, metric: metric.name, a: reference.name, b: arm.name,
        statistics: statistics)
      try add("rank_test", rankTest)
    }
    if let pooled = comparison.pooled {
      try add("patients", pooled.patientCount)
      try add("sampling_units", pooled.unitCount)
      try add("patient_variance", pooled.patientVariance)
      try add("model_variance", pooled.modelVariance)
    }
    try add("is_primary", comparison.isFirstOfPair)
    try add("is_planned", comparison.isPlanned)
    try add("is_exploratory", comparison.isExploratory)
    try add("is_significant", comparison.isSignificant)
    try add("p_holm", comparison.adjustedP)
    // These fields count the included models without a value, and give the fraction of empty maps.
    try add("reference_undefined_count", reference.undefinedCount(of: metric))
    try add("arm_undefined_count", arm.undefinedCount(of: metric))
    try add("reference_empty_fraction", metric.method.flatMap(reference.emptyMapFraction))
    try add("arm_empty_fraction", metric.method.flatMap(arm.emptyMapFraction))
    try add("excluding_empty_maps", comparison.excludingEmptyMaps?.ranks)
    try add("worst_rank", comparison.worstRank)
    try add("worst_rank_p_holm", comparison.adjustedWorstRankP)
  }
}

/// The verdict of an experiment, with the rows of its table.
struct VerdictSummary: Encodable {
  struct Row: Encodable {
    let arm: String
    let reference: String
    let value: Double?
    let difference: Double?
    let lower: Double?
    let upper: Double?

    /// The outcome: `better`, `worse`, `equivalent` or `undecided`.
    let outcome: String

    /// A description of what would decide the comparison.
    let needs: String?
  }

  let experiment: String
  let sentence: String
  let metric: String
  let testSet: String?
  let reference: String
  let referenceValue: Double?
  let margin: Double
  let arms: [Row]

  /// The model that `heatsweep predict` uses; `nil` if its results per patient or image are unknown.
  let model: ModelTable?

  init(_ evidence: Evidence, sentence: String) {
    let verdict = evidence.verdict
    experiment = verdict.experiment.name
    self.sentence = sentence
    testSet = verdict.testSet.name
    metric = verdict.metric.name
    reference = verdict.reference.name
    referenceValue = verdict.reference.mean(of: verdict.metric)
    margin = verdict.margin
    model = ModelTable(evidence)
    arms = verdict.rows.map { row in
      let difference = row.comparison.effect?.difference
      return Row(
        arm: row.comparison.arm.name, reference: row.comparison.reference.name, value: row.comparison.armMean,
        difference: difference?.value, lower: difference?.interval?.lower, upper: difference?.interval?.upper,
        outcome: row.outcome.word, needs: row.needText)
    }
  }
}

extension Estimate {
  /// Returns the value and, if there is an interval, its ends `lower` and `upper`.
  func fields(valueKey: String) -> [String: Double] {
    [valueKey: value, "lower": interval?.lower, "upper": interval?.upper].compactMapValues(\.self)
  }
}
