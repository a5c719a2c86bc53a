import Statistics
import Studies
import TrialResults

/// The accuracies of the models that `predict` would use for an arm, by fold.
struct ArmAccuracies {
  private let arm: ArmAnalysis
  private let source: ImageSource
  private let members: [TrialRecord]

  /// The mean of the members on each fold that has a value. A single split is fold 0.
  private let accuracies: [Metric: [Int: Double]]

  /// The lowest accuracy by any of the metrics; 0 without models.
  let worstAccuracy: Double

  init(_ arm: ArmAnalysis, in experiment: ExperimentAnalysis, by metrics: [Metric]) {
    self.arm = arm
    source = experiment.source
    let numbers = Set(experiment.members(of: arm).map(\.trial.number))
    let members = arm.included.filter { numbers.contains($0.trial.number) }
    self.members = members
    let byFold = Dictionary(grouping: members) { $0.trial.fold ?? 0 }
    let all = metrics.map { metric -> [Int: Double] in
      // If most models could not be tested in this way, the edited images of the others are doubtful, too.
      guard 2 * members.count(where: { Self.accuracy(metric, of: $0) != nil }) > members.count else { return [:] }
      return byFold.compactMapValues { records in records.mean { Self.accuracy(metric, of: $0) } }
    }
    accuracies = Dictionary(uniqueKeysWithValues: zip(metrics, all))
    worstAccuracy = all.compactMap { $0.values.sorted().mean }.min() ?? 0
  }

  var name: String { arm.name }

  func folds(with metric: Metric) -> Set<Int> { Set(accuracies[metric, default: [:]].keys) }

  /// Returns the mean over some folds; `nil` if none has a value.
  func accuracy(_ metric: Metric, on folds: Set<Int>) -> Double? {
    accuracies[metric, default: [:]].filter { folds.contains($0.key) }.values.sorted().mean
  }

  /// Returns the 95 % interval of `accuracy(_:on:)` over the test patients.
  func interval(of metric: Metric, on folds: Set<Int>) -> ConfidenceInterval? {
    let records = members.filter { folds.contains($0.trial.fold ?? 0) }
    if !isUpperBound(metric), let interval = arm.testSets.scores(of: records, by: metric).mean()?.interval {
      return interval
    }
    // Without the outcome of each image, all that is known is how many independent ones there are.
    let imageCount = Dictionary(grouping: records, by: \.trial.fold).values.reduce(0) { count, records in
      let result = records[0].result
      let edited = result?.robustness?.outcomes?[metric.quantity]?.testedImages
      return count + (edited?.count ?? result?.test?.imageCount ?? 0)
    }
    let patientCount = arm.testSets.scores(of: records, by: .testAccuracy).patientCount
    let count = patientCount > 0 ? min(patientCount, imageCount) : imageCount
    guard count > 0, let accuracy = accuracy(metric, on: folds) else { return nil }
    return wilsonInterval(min(max(accuracy, 0), 1), observations: Double(count))
  }

  /// Returns the accuracy of a model that always predicts the same class.
  func chance(of metric: Metric) -> Double {
    // Only the swap test counts objects, whatever their classes.
    let classes = metric == .swapAccuracy ? arm.swappedClasses : []
    let largestCount = Dictionary(grouping: classes, by: \.self).values.map(\.count).max()
    return largestCount.map { Double($0) / Double(classes.count) } ?? source.chanceAccuracy
  }

  func isUpperBound(_ metric: Metric) -> Bool {
    metric == .robustAccuracy && members.contains { $0.result?.robustness?.maxRobustAccuracy != nil }
  }

  /// Returns whether an accuracy is known to be too high, since slightly larger edits mislead the models far more.
  func isOverestimated(_ metric: Metric) -> Bool {
    metric == .robustAccuracy && members.contains { $0.result?.robustness?.unreliability == .missedShortcut }
  }

  /// An upper bound of the robust accuracy is still the accuracy on the edited images, on which a model can fail.
  private static func accuracy(_ metric: Metric, of record: TrialRecord) -> Double? {
    let robustness = record.result?.robustness
    if metric == .robustAccuracy { return robustness?.robustAccuracy ?? robustness?.maxRobustAccuracy }
    return metric.quantity.changesMaskedRegions && robustness?.unreliability != nil ? nil : metric.value(of: record)
  }
}
