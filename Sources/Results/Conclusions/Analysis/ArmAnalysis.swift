import Attribution
import Statistics
import Studies
import TrialResults

/// The trials of an arm, and the values of the models that represent it. A search is represented by its winner.
package struct ArmAnalysis: Sendable {
  package let settings: Arm
  package let legend: Legend
  package let records: [TrialRecord]

  /// The name of the external test set that external metrics refer to; `nil` for the mean over all of them.
  package let testSet: String?

  /// The label and style of an arm in figures. No decision depends on it.
  package struct Legend: Sendable {
    package let title: String

    /// The number of the color and the marker, which arms of the same name have in all experiments.
    package let styleIndex: Int
  }

  /// The configuration that has won the arm's search; `nil` if all trials represent the arm.
  package let winner: Configuration?

  /// The trials that represent the arm, in any state.
  package let representatives: [TrialRecord]

  /// Those of them whose models are compared.
  package let included: [TrialRecord]

  package let counts: TrialCounts
  package let testSets: TestSets
  package let source: ImageSource

  /// The metrics of which the score is made. They are the same for all arms of an experiment.
  var scoreMetrics: (accuracy: Metric, worstCases: [Metric]) = (Metric(.balancedAccuracy), [])

  // Many tables and figures ask for the same values. Each takes a pass over all models, or over all patients.
  private let modelValues = MetricCache<[Double?]>()
  private let modelScores = MetricCache<ModelScores>()
  private let estimates = MetricCache<Estimate?>()

  package init(
    _ arm: Arm, legend: Legend, in experiment: Experiment, records: [TrialRecord], testSets: TestSets,
    testSet: String? = nil, winner: Configuration? = nil
  ) {
    self.testSets = testSets
    source = experiment.source
    settings = arm
    self.legend = legend
    self.testSet = testSet
    self.records = records
    self.winner = winner
    let numbers = winner.map { Set($0.trials.filter { $0.state != .pruned }.map(\.trial.number)) }
    representatives = numbers.map { numbers in records.filter { numbers.contains($0.trial.number) } } ?? records
    included = representatives.filter(\.isIncluded)
    counts = TrialCounts(records, planned: experiment.plannedTrialCount(of: arm))
  }

  package var name: String { settings.name }

  /// Whether final trials represent the arm. These have the same seeds in all arms.
  package var isFinal: Bool { representatives.first?.trial.isFinal == true }

  /// Whether the models have won a search on the images that test them, as they do in a cross-validation.
  package var isOptimistic: Bool { winner != nil && testSet == nil && source.foldCount != nil }

  /// Whether `Arm.usesPredictedRegion` holds with any of the arm's choices.
  package var hasModelsThatClassifyRegions: Bool { settings.alternatives.contains(where: \.usesPredictedRegion) }

  /// Returns the values of the included models that have one.
  package func values(of metric: Metric) -> [Double] { valuesByModel(of: metric).compactMap(\.self) }

  /// Returns a value for each model of `included`, which is `nil` if it is undefined or not finite.
  package func valuesByModel(of metric: Metric) -> [Double?] {
    modelValues.value(for: metric) {
      let values = included.map { Self.value(of: metric, in: $0) }
      // If the edited images were unusable for most models, they are doubtful for the others too.
      let isEdited = metric.quantity.changesMaskedRegions || metric.quantity.isSwapTestMetric
      return isEdited && 2 * values.count { $0 != nil } <= values.count ? values.map { _ in nil } : values
    }
  }

  /// If only an upper bound of the robust accuracy is known, it stands for the value, and the report warns of that.
  private static func value(of metric: Metric, in record: TrialRecord) -> Double? {
    let bound = metric == .robustAccuracy ? record.result?.robustness?.maxRobustAccuracy : nil
    return (metric.value(of: record) ?? bound).flatMap { $0.isFinite ? $0 : nil }
  }

  /// Returns whether only an upper bound of a metric is known for some model.
  package func isUpperBound(_ metric: Metric) -> Bool {
    guard metric.quantity != .score else { return scoreMetrics.worstCases.contains(where: isUpperBound) }
    return zip(included, valuesByModel(of: metric)).contains { metric.value(of: $0) == nil && $1 != nil }
  }

  /// Returns whether several models have values of their own.
  package func hasScatter(in metric: Metric) -> Bool {
    values(of: metric).count > 1 && (source.foldCount == nil || !Metric.pooledOverFolds.contains(metric))
  }

  /// The reason why the robust accuracy of a model is unknown or only an upper bound; `nil` if there is none.
  package var unreliability: Robustness.Unreliability? {
    included.lazy.compactMap(\.result?.robustness?.unreliability).first
  }

  /// Returns the values of the included models, with the influence of each patient.
  package func scores(of metric: Metric) -> ModelScores {
    modelScores.value(for: metric) {
      guard metric.quantity == .score else {
        return testSets.scores(of: values(of: metric).isEmpty ? [] : included, by: metric) {
          Self.value(of: metric, in: $0)
        }
      }
      let worstCase = scoreMetrics.worstCases.first { mean(of: $0) == nil } ?? lowest(of: scoreMetrics.worstCases)
      let terms = SelectionMetric.termsOfScore(balancedAccuracy: scoreMetrics.accuracy, worstCase: worstCase)
      return ModelScores(meanOf: terms.map(scores)) ?? ModelScores(nil)
    }
  }

  /// Returns the metric in which the arm has the lowest mean; `nil` if it has a value in none.
  func lowest(of metrics: [Metric]) -> Metric? {
    metrics.compactMap { metric in mean(of: metric).map { (metric, $0) } }.min { $0.1 < $1.1 }?.0
  }

  /// Returns the arm's value of a metric, which all sentences, tables and figures show: the mean of all its included
  /// models. It is `nil` if `values(of:)` is empty.
  package func mean(of metric: Metric) -> Double? {
    estimate(of: metric)?.value
  }

  /// Returns `mean(of:)` with its 95 % interval: over the patients if they count as evidence, else over the models.
  /// The winner of a search has no interval on the images that have chosen it, where none would hold.
  package func estimate(of metric: Metric) -> Estimate? {
    estimates.value(for: metric) {
      let scores = scores(of: metric)
      guard let mean = scores.mean() else { return nil }
      guard !isOptimistic || metric.scope.contains(.external) else { return Estimate(value: mean.value) }
      return source.countsPatients(in: metric) ? mean : Estimate(value: mean.value, interval: scores.intervalOverModels)
    }
  }

  /// Returns the balanced accuracy on the validation images; `nil` without models.
  /// - Parameter testCount: the number of configurations of which this arm was the best, and perhaps the luckiest.
  func validationAccuracy(testCount: Int = 1) -> Estimate? {
    let values = included.map { $0.result?.selectedEpoch.map { $0.balancedAccuracy ?? $0.validationAccuracy } }
    var validation = included.scores(values)
    // The validation patients are not stored, and so they are taken to have as many images as the test patients.
    let test = scores(of: Metric(.balancedAccuracy))
    let patientsPerImage = test.observationCount > 0 ? test.effectiveCount / Double(test.observationCount) : 1
    let imageCount = included.first?.trial.experiment.images.validation ?? 0
    validation.observationCount = Int((Double(imageCount) * patientsPerImage).rounded(.up))
    return validation.mean(testCount: testCount)
  }

  /// The fraction of empty heatmaps above which the arm's metrics of heatmaps say little. A few empty heatmaps, such as
  /// for misclassified images, are normal.
  package static let maxEmptyMapFraction = 0.1

  /// Whether at least a quarter of the models is excluded, and fewer of another arm. Cancelled trials do not count.
  func hasLostManyMoreModels(than other: ArmAnalysis) -> Bool {
    let own = TrialCounts(representatives)
    return own.lost > TrialCounts(other.representatives).lost && own.lost * 4 >= own.lost + own.included
  }

  /// Returns the predictions of a model for the images of this test set; `nil` if they are not stored.
  package func tested(_ record: TrialRecord, scope: Metric.Scope = []) -> TestSets.Tested? {
    testSets.tested(record, scope: testSet == nil ? scope : scope.union(.external)).first
  }

  /// Returns the metrics of a model on this test set.
  package func predictionMetrics(of record: TrialRecord) -> PredictionMetrics? {
    guard let testSet else { return record.result?.predictionMetrics }
    return testSets.external.first { $0.name == testSet }?.metrics[record.trial.id]
  }

  /// Returns the confusion matrix of the included models on this test set; `nil` without predictions.
  /// - Parameter scope: `patients` to count patients, or empty to count images.
  package func confusion(scope: Metric.Scope = []) -> MeanConfusion? {
    func matrix(of record: TrialRecord) -> ConfusionMatrix? {
      // Demo datasets have no stored list of their test images.
      guard testSet == nil, scope.isEmpty, let result = record.result, !result.predictions.isEmpty else {
        return tested(record, scope: scope)?.predictions.confusion
      }
      return ConfusionMatrix(
        classCount: source.format.classes.count, trueClasses: result.trueClasses, predictedClasses: result.predictions)
    }

    // The models of all folds have classified all images of an external test set.
    let folds = Dictionary(grouping: included) { testSet == nil ? $0.trial.fold ?? 0 : 0 }.valuesInKeyOrder
    let matrices = folds.map { $0.compactMap(matrix) }.filter { !$0.isEmpty }
    return matrices.isEmpty ? nil : MeanConfusion(folds: matrices)
  }

  /// The classes that the models almost never find in this test set. On external images, their mean counts, as in
  /// `heatsweep predict`.
  package var missedClasses: [MissedClass] {
    let classes = source.format.classes
    guard testSet != nil else {
      let matrix = confusion(scope: .patients) ?? confusion()
      return matrix.map { MissedClass.all(in: $0, classes: classes) } ?? []
    }
    let models = included.filter { tested($0) != nil }
    guard !models.isEmpty else { return [] }
    let sets = [[.external, .patients], .external].flatMap { testSets.tested(meanOf: models, scope: $0) }
    return sets.first.map { MissedClass.all(in: MeanConfusion($0.predictions.confusion), classes: classes) } ?? []
  }

  /// Returns the fraction of heatmaps without positive values.
  package func emptyMapFraction(_ method: AttributionMethodKind) -> Double? {
    let maps = included.compactMap { $0.result?.test?[method] }
    let images = maps.reduce(0) { $0 + $1.imageCount }
    return images > 0 ? Double(maps.reduce(0) { $0 + $1.emptyCount }) / Double(images) : nil
  }
}

extension ImageSource {
  package var hasMasks: Bool { !format.segments.isEmpty }

  /// Whether a shortcut was planted so that it indicates a wrong class in the unchanged test images.
  package var hasMisleadingTestImages: Bool { description.hasMisleadingTestImages || stampedClass != nil }

  /// Whether the uncertainty of a metric includes that from the test images. Demo datasets can have any number of
  /// these, and are compared over models, as in the paper (see `README.md`).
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

  package var belowThreshold: Int { done - included }

  package var finished: Int { planned - pending - (unreadable ?? 0) }

  package var excluded: Int { finished - included - (pruned ?? 0) }

  /// The number of excluded trials, except cancelled ones.
  package var lost: Int { belowThreshold + diverged + failed }
}
