import Conclusions
import Statistics
import Studies
import TrialResults

/// `summary.json`: trial counts and planned comparisons with all statistics, for scripts.
struct Summary: Encodable {
  let study: String
  let question: String?
  let finding: String
  let firstScreen: FirstScreen
  let otherFindings: [String]

  /// The conclusion of each experiment. `finding` is the text of the first conclusion.
  let conclusions: [Conclusion]

  /// The chosen model of each experiment and label, and its results.
  let choices: [ModelChoice]
  let models: [ModelTable]
  let objections: [Objection]

  /// See `StudyReport.trialsAtChance`.
  let trialsAtChance: [String]

  /// The digest of the results that the summary is about.
  let resultsDigest: String

  /// The best configurations of each search.
  let rankings: [RankingTable]

  let labels: [LabelSummary]
  let columns: [ColumnSummary]
  let warnings: [Warning]
  let seed: UInt64

  /// The limits on trials and images if only a subset of the study was run, or `nil` if the full study was run.
  let subset: [String: Int]?

  let trials: TrialCounts
  let arms: [ArmSummary]
  let comparisons: [Difference]

  /// The comparisons of each arm with the one that the verdicts favor, which determined the chosen models.
  let challenges: [Difference]

  let versions: SoftwareVersions

  /// The results of an arm for one label. If `label` and `experiment` are `nil`, the results are means over all labels.
  struct LabelSummary: Encodable {
    let label: String?
    let experiment: String?
    let arm: String
    let auroc: Estimate
    let averagePrecision: Estimate

    static func all(of task: TaskAnalysis) -> [LabelSummary] {
      func summary(_ experiment: ExperimentAnalysis?, _ arm: String, estimate: (Metric) -> Estimate?) -> LabelSummary? {
        let scope = task.testSet.overall.scope
        guard let auroc = estimate(Metric(.auroc, scope: scope)),
          let precision = estimate(Metric(.averagePrecision, scope: scope))
        else { return nil }
        return LabelSummary(
          label: experiment?.source.label, experiment: experiment?.name, arm: arm, auroc: auroc,
          averagePrecision: precision)
      }
      let rows = task.experiments.flatMap { label in
        (task.testSet(of: label)?.arms ?? []).compactMap { summary(label, $0.name, estimate: $0.estimate) }
      }
      return rows + task.armNames.compactMap { arm in summary(nil, arm) { task.estimate(of: arm, by: $0) } }
    }
  }

  /// The results for a dataset column that is associated with the class, or that is the group or site column.
  struct ColumnSummary: Encodable {
    let experiment: String
    let name: String

    let cells: [ColumnAnalysis.Cell]
  }

  struct ArmSummary: Encodable {
    let experiment: String
    let arm: String
    let trials: TrialCounts

    /// Fraction of finished trials without a usable model, which comparisons exclude; `nil` if none is finished.
    let failureRate: RateInterval?

    /// The means of the included models and the ends of their 95 % intervals, by metric.
    let means: [String: [String: Double]]

    /// The number of test images, indexed by `[true class][predicted class]` in the order of `classes`, and averaged
    /// over the models.
    let confusionMatrix: [[Double]]?

    let classes: [String]

    init(_ experiment: ExperimentAnalysis, _ arm: ArmAnalysis) {
      self.experiment = experiment.name
      self.arm = arm.name
      trials = arm.counts
      failureRate = try? rateInterval(arm.counts.excluded, of: arm.counts.finished)
      var means: [String: [String: Double]] = [:]
      for metric in experiment.metrics {
        means[metric.columnName(in: experiment.source)] = arm.estimate(of: metric).map {
          ["mean": $0.value, "lower": $0.interval?.lower, "upper": $0.interval?.upper].compactMapValues(\.self)
        }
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
    firstScreen = report.firstScreen
    otherFindings = report.otherFindings
    choices = report.choices
    objections = report.objections
    trialsAtChance = report.trialsAtChance
    models = analysis.experiments.compactMap(ModelTable.init)
    conclusions = report.conclusions
    rankings = report.rankings
    resultsDigest = report.resultsDigest
    labels = analysis.tasks.filter(\.hasLabels).flatMap(LabelSummary.all)
    columns = analysis.experiments.flatMap { experiment in
      experiment.columns.map {
        ColumnSummary(experiment: experiment.name, name: $0.column.name, cells: $0.cells)
      }
    }
    warnings = report.warnings
    trials = analysis.counts
    subset = study.subset.map { subset in
      let values: [String: Int?] = [
        "trials_per_arm": subset.trialsPerArm, "images_per_split": subset.imagesPerSplit,
        "full_study_trials": study.fullTrialCount,
      ]
      return values.compactMapValues(\.self)
    }
    arms = analysis.experiments.flatMap { experiment in experiment.arms.map { ArmSummary(experiment, $0) } }
    comparisons = analysis.comparisons.map(Difference.init)
    challenges = analysis.experiments.flatMap(\.challenges).map(Difference.init)
    versions = report.reproducibility.versions
  }
}
