import Attribution
import Evaluation
import Statistics
import Studies
import TrialResults

/// The trials of an arm, and the metrics of the models that represent the arm in comparisons.
package struct ArmAnalysis: Sendable {
  package let settings: Arm
  package let legend: Legend
  package let records: [TrialRecord]

  /// The name of the external test set on which external metrics are computed. If it is `nil`, external metrics are
  /// means over all external test sets.
  package let testSet: String?

  /// The label and style of an arm in figures. They do not affect any statistic or verdict.
  package struct Legend: Sendable {
    package let title: String

    /// The index of the arm's color and marker. Arms with the same name have the same index in all experiments.
    package let styleIndex: Int
  }

  /// The configuration that has won the arm's search; `nil` if all trials represent the arm.
  package let winner: Configuration?

  /// The trials that represent the arm, in any state; see `TrialRecord.isCompared`.
  package let representatives: [TrialRecord]

  /// The `representatives` whose models are included in comparisons; see `TrialRecord.isIncluded`.
  package let included: [TrialRecord]

  package let counts: TrialCounts
  package let table: OutcomeTable
  package let source: ImageSource

  /// The metrics from which the metric `score` is computed: `(2 * accuracy + lowest of worstCases) / 3`. They are the
  /// same for all arms of an experiment.
  var scoreMetrics: (accuracy: Metric, worstCases: [Metric]) = (Metric(.balancedAccuracy), [])

  /// The metrics that give no verdict, since a check of the masks has failed. What the masks leave out may raise them.
  var undecidableMetrics: [Metric] = []

  /// Whether validation images have selected this arm among those that were expanded from the same list of values.
  /// It is `true` without a list. With several labels, it is the same for all.
  package internal(set) var isSelected = true

  /// Whether a comparison in the study file names this very arm, and not only its list.
  var isNamed = false

  // These caches exist because many tables and figures need the same values, and computing a value takes a pass over
  // all models or all patients.
  private let modelScores = MetricCache<ModelScores>()
  private let estimates = MetricCache<Estimate?>()

  package init(
    _ arm: Arm, legend: Legend, in experiment: Experiment, records: [TrialRecord], table: OutcomeTable,
    testSet: String? = nil, winner: Configuration? = nil
  ) {
    self.table = table
    source = experiment.source
    settings = arm
    self.legend = legend
    self.testSet = testSet
    self.records = records
    self.winner = winner
    representatives = records.filter(\.isCompared)
    included = representatives.filter(\.isIncluded)
    counts = TrialCounts(records, planned: experiment.plannedTrialCount(of: arm))
  }

  package var name: String { settings.name }

  /// Whether the arm is represented by final trials (`final_trials`), which have the same seeds in all arms.
  package var isFinal: Bool { representatives.first?.trial.isFinal == true }

  /// Whether the arm's test results are biased upward because its models won a search on the same images that they are
  /// tested on. This happens in a cross-validation, where the validation images are also the test images.
  package var isOptimistic: Bool { winner != nil && testSet == nil && source.foldCount != nil }

  /// Whether `TrainingSettings.usesPredictedRegion` is true for any of the arm's alternatives.
  package var hasModelsThatClassifyRegions: Bool { settings.alternatives.contains(where: \.usesPredictedRegion) }

  /// Returns the metric's value for each included model, leaving out the models for which it is undefined.
  package func values(of metric: Metric) -> [Double] { valuesByModel(of: metric).compactMap(\.self) }

  /// Returns an array whose element `i` is the metric's value for the model `included[i]`, or `nil` if that value is
  /// undefined or not finite.
  /// If only an upper bound is known, that is the value, and the report warns about it.
  package func valuesByModel(of metric: Metric) -> [Double?] {
    guard !metric.isPooled(in: source) else { return included.map { table.value(of: metric, for: $0) } }
    let scores = metric.quantity == .selectionScore ? [:] : scores(of: metric).byReplicate
    return included.map { scores[$0.trial.replicate]?.value }
  }

  /// Returns whether, for at least one included model, the metric's value is only an upper bound of the true value.
  package func isUpperBound(_ metric: Metric) -> Bool {
    guard metric.quantity != .selectionScore else { return scoreMetrics.worstCases.contains(where: isUpperBound) }
    return included.contains { table.isUpperBound(metric, for: $0) } && mean(of: metric) != nil
  }

  /// Returns whether the models get the same pixels after the edit that a metric is about, so that it cannot mislead
  /// them.
  package func cannotSeeEdit(of metric: Metric) -> Bool {
    metric.quantity.requirement == .objects && !included.isEmpty && included.allSatisfy(\.trial.settings.seesOnlyCenter)
  }

  /// The number of included models, of which equal ones count once.
  package var modelCount: Int {
    included.uniqued { $0.trial.settings.isDeterministic ? $0.trial.fold ?? 0 : $0.trial.replicate }.count
  }

  /// Returns whether the arm has separate values of the metric for at least two models. This is false for a metric that
  /// is pooled over the folds of a cross-validation, since the folds share one value.
  package func hasSeveralValues(in metric: Metric) -> Bool {
    values(of: metric).count > 1 && (source.foldCount == nil || !metric.isPooled(in: source))
  }

  /// Returns the first obstacle that a model has met in the edit that a metric is about.
  package func obstacle(to metric: Metric) -> Edit.Obstacle? {
    included.lazy.compactMap { table.test(of: $0)?.obstacle(to: metric) }.first
  }

  /// Returns the metric's value for each included model, together with each test patient's influence on that value.
  package func scores(of metric: Metric) -> ModelScores {
    modelScores.value(for: metric) {
      guard metric.quantity == .selectionScore else {
        let scores = table.scores(of: included, by: metric)
        // If a metric on edited images is missing for at least half of the models, it is doubtful for the others too.
        let isDoubtful = metric.quantity.version != nil && 2 * scores.byReplicate.count <= included.count
        return isDoubtful ? table.scores(of: [], by: metric) : scores
      }
      let worstCase = scoreMetrics.worstCases.first { mean(of: $0) == nil } ?? lowest(of: scoreMetrics.worstCases)
      let terms = SelectionMetric.termsOfScore(balancedAccuracy: scoreMetrics.accuracy, worstCase: worstCase)
      return ModelScores(meanOf: terms.map(scores)) ?? ModelScores(nil)
    }
  }

  /// Returns the one of the given metrics for which the arm's mean is lowest; `nil` if the arm has no value for any of
  /// them.
  func lowest(of metrics: [Metric]) -> Metric? {
    metrics.compactMap { metric in mean(of: metric).map { (metric, $0) } }.min { $0.1 < $1.1 }?.0
  }

  /// Returns the mean of a metric over the arm's included models; `nil` if `values(of:)` is empty. All sentences,
  /// tables and figures show this mean as the arm's result.
  package func mean(of metric: Metric) -> Double? {
    estimate(of: metric)?.value
  }

  /// Returns `mean(of:)` with its 95 % confidence interval. The interval reflects the sampling of test patients if
  /// `ImageSource.countsPatients(in:)` is true, and otherwise the variation between the models.
  ///
  /// If the arm `isOptimistic`, only metrics of external test sets get an interval, since an interval would be invalid
  /// on the images that selected the winner of the search.
  package func estimate(of metric: Metric) -> Estimate? {
    estimates.value(for: metric) {
      let scores = scores(of: metric)
      guard let mean = scores.mean() else { return nil }
      guard !isOptimistic || metric.scope.contains(.external) else { return Estimate(value: mean.value) }
      return source.countsPatients(in: metric) ? mean : Estimate(value: mean.value, interval: scores.intervalOverModels)
    }
  }

  /// Returns the mean balanced validation accuracy of the included models, with its interval; `nil` without models.
  /// - Parameter testCount: the number of configurations from which this arm was selected as the best. The interval is
  ///   widened by Bonferroni's method, since the best configuration may only have been lucky.
  func validationAccuracy(testCount: Int = 1) -> Estimate? {
    let values = included.map { $0.result?.selectedEpoch.map { $0.balancedAccuracy ?? $0.validationAccuracy } }
    var validation = included.scores(values)
    // The number of validation patients is not stored. It is estimated by assuming that validation patients have as
    // many images each as test patients do.
    let test = scores(of: Metric(.balancedAccuracy))
    let patientsPerImage = test.observationCount > 0 ? test.effectiveCount / Double(test.observationCount) : 1
    let imageCount = included.first?.trial.experiment.images.validation ?? 0
    validation.observationCount = Int((Double(imageCount) * patientsPerImage).rounded(.up))
    return validation.mean(testCount: testCount)
  }

  /// The fraction of empty heatmaps above which an arm's heatmap metrics are unreliable. A few empty heatmaps, such as
  /// for misclassified images, are normal.
  package static let maxEmptyMapFraction = 0.1

  /// Returns whether this arm has lost at least a quarter of its models, and more models than `other` has. A model is
  /// lost if its trial diverged, failed or missed a minimum accuracy. Cancelled trials do not count.
  func hasLostManyMoreModels(than other: ArmAnalysis) -> Bool {
    let own = TrialCounts(representatives)
    return own.lost > TrialCounts(other.representatives).lost && own.lost * 4 >= own.lost + own.included
  }

  /// Returns what a model did on this arm's test set (see `testSet`), per image or per patient.
  package func test(of record: TrialRecord, scope: Metric.Scope = []) -> ModelTest? {
    table.tests(of: record, scope: testSet == nil ? scope : scope.union(.external)).first
  }

  /// Returns the same if the files and patients of the test set are known, unlike those of a demo.
  package func tested(_ record: TrialRecord, scope: Metric.Scope = []) -> ModelTest? {
    test(of: record, scope: scope).flatMap { $0.outcomes.arePatientsKnown ? $0 : nil }
  }

  /// Returns the mean confusion matrix of the included models on this arm's test set; `nil` without predictions.
  /// - Parameter scope: `patients` to count patients, or empty to count images.
  package func confusion(scope: Metric.Scope = []) -> MeanConfusion? {
    // On an external test set, every model has classified every image, so all models are treated as one fold.
    let folds = Dictionary(grouping: included) { testSet == nil ? $0.trial.fold ?? 0 : 0 }.valuesInKeyOrder
    let outcomes = folds.map { $0.compactMap { test(of: $0, scope: scope)?.outcomes } }.filter { !$0.isEmpty }
    return outcomes.joined().contains { $0.count > 0 } ? MeanConfusion(folds: outcomes) : nil
  }

  /// The classes for which the models have a sensitivity near 0 on this arm's test set. On an external test set, the
  /// predictions come from the ensemble of the models, as in `heatsweep predict`.
  package var missedClasses: [MissedClass] {
    let classes = source.format.classes
    guard testSet != nil else {
      let matrix = confusion(scope: .patients) ?? confusion()
      return matrix.map { MissedClass.all(in: $0, classes: classes) } ?? []
    }
    let models = included.filter { tested($0) != nil }
    guard !models.isEmpty else { return [] }
    let sets = [[.external, .patients], .external].flatMap { table.tests(ofMeanOf: models, scope: $0) }
    return sets.first.map { MissedClass.all(in: MeanConfusion($0.outcomes), classes: classes) } ?? []
  }

  /// Returns the fraction of a method's test heatmaps that have no positive value, over all included models; `nil` if
  /// the method has no heatmaps.
  package func emptyMapFraction(_ method: AttributionMethodKind) -> Double? {
    let maps = included.compactMap { table.test(of: $0)?.heatmapCounts(of: method) }
    let images = maps.reduce(0) { $0 + $1.all }
    return images > 0 ? Double(maps.reduce(0) { $0 + $1.empty }) / Double(images) : nil
  }
}

extension ImageSource {
  /// Returns whether the interval of a metric accounts for the sampling of test patients. It does not for a demo
  /// dataset's own test images, since any number of them can be generated. Their intervals reflect only the variation
  /// between models, as in the paper (see `README.md`).
  package func countsPatients(in metric: Metric) -> Bool {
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

  package var belowThreshold: Int { done - included - (searched ?? 0) }

  package var finished: Int { planned - pending - (unreadable ?? 0) }

  package var excluded: Int { finished - included - (searched ?? 0) - (pruned ?? 0) }

  /// The number of trials that diverged, failed, or ended below a minimum accuracy.
  package var lost: Int { belowThreshold + diverged + failed }
}
