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
  let representatives: [TrialRecord]

  /// Those of them whose models are compared.
  package let included: [TrialRecord]

  package let counts: TrialCounts
  package let testSets: TestSets
  let source: ImageSource

  // Many tables and figures ask for the same values. Each takes a pass over all models, or over all patients.
  private let modelValues = MetricCache<[Double?]>()
  private let finiteValues = MetricCache<[Double]>()
  private let means = MetricCache<Double?>()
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

  /// Whether the models classify the study's own patients, who have several images.
  var decidesOnPatients: Bool { !values(of: Metric(.testAccuracy, scope: .patients)).isEmpty }

  /// Whether `Arm.usesPredictedRegion` holds with any of the arm's choices.
  package var hasModelsThatClassifyRegions: Bool { settings.alternatives.contains(where: \.usesPredictedRegion) }

  /// Values of the included models; empty if `unreliability(of:)` returns a reason.
  package func values(of metric: Metric) -> [Double] {
    finiteValues.value(for: metric) {
      unreliability(of: metric) == nil ? valuesByModel(of: metric).compactMap { $0 } : []
    }
  }

  /// Returns a value for each model of `included`, which is `nil` if it is undefined or not finite.
  package func valuesByModel(of metric: Metric) -> [Double?] {
    modelValues.value(for: metric) {
      included.map { record in
        guard let value = metric.value(of: record), value.isFinite else { return nil }
        return value
      }
    }
  }

  /// Returns whether several models have values of their own.
  package func hasScatter(in metric: Metric) -> Bool {
    values(of: metric).count > 1 && (source.foldCount == nil || !Metric.pooledOverFolds.contains(metric))
  }

  /// Returns the number of included models without a value for the metric.
  package func undefinedCount(of metric: Metric) -> Int {
    included.count - values(of: metric).count
  }

  /// The reason why the robust accuracy of most models is unreliable. A reason that only a few models have is ignored,
  /// since all were tested on the same masks.
  var commonUnreliability: Robustness.Unreliability? {
    let reasons = included.compactMap { $0.result?.robustness?.unreliability }.sorted { $0.rawValue < $1.rawValue }
    return reasons.count * 2 > included.count ? reasons[reasons.count / 2] : nil
  }

  /// Returns the reason why the metric cannot be determined from the masks; `nil` if it can.
  func unreliability(of metric: Metric) -> Robustness.Unreliability? {
    guard metric.quantity.changesMaskedRegions else { return nil }
    if let commonUnreliability { return commonUnreliability }
    let isUndefined = !included.isEmpty && included.allSatisfy { metric.value(of: $0) == nil }
    return metric == .robustAccuracy && isUndefined ? .noRegions : nil
  }

  /// The included models by a metric, with the influence of each patient.
  package func scores(of metric: Metric) -> ModelScores {
    testSets.scores(of: unreliability(of: metric) == nil ? included : [], by: metric)
  }

  /// Returns the arm's value of a metric, which all sentences, tables and figures show: the mean of all its included
  /// models. It is `nil` if `values(of:)` is empty.
  package func mean(of metric: Metric) -> Double? {
    means.value(for: metric) {
      values(of: metric).isEmpty ? nil : included.scores(valuesByModel(of: metric)).mean()?.value
    }
  }

  /// Returns `mean(of:)` with its 95 % interval: over the patients if they count as evidence, else over the models.
  package func estimate(of metric: Metric) -> Estimate? {
    estimates.value(for: metric) {
      mean(of: metric).map { Estimate(value: $0, interval: interval(of: metric)) }
    }
  }

  private func interval(of metric: Metric) -> ConfidenceInterval? {
    guard source.countsPatients(in: metric) else {
      var models = included.scores(valuesByModel(of: metric))
      models.range = metric.quantity.range
      return models.intervalOverModels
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
  package var hasManyExclusions: Bool { winner == nil && counts.excluded * 10 > counts.planned }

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
  var missedClasses: [MissedClass] {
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

  /// Values by replicate number, which matching trials share. `nil` for excluded trials and undefined values;
  /// unfinished and unreadable trials are left out.
  package func outcomes(_ value: (TrialRecord) -> Double?) -> [Int: Double?] {
    let pairs = representatives.filter(\.hasKnownOutcome).map { record -> (Int, Double?) in
      guard record.isIncluded, let outcome = value(record), outcome.isFinite else {
        return (record.trial.replicate, nil)
      }
      return (record.trial.replicate, outcome)
    }
    return Dictionary(pairs, uniquingKeysWith: { first, _ in first })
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
