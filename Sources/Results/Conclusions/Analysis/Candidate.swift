import Datasets
import Statistics
import Studies
import TrialResults

/// Some given models of an arm, such as those that `predict` would use, and their accuracies on the study's own test
/// images.
struct Candidate {
  let arm: ArmAnalysis
  let models: [TrialRecord]

  var folds: Set<Int?> { Set(models.map(\.trial.fold)) }

  /// Returns the candidate with only the models of some folds.
  func on(_ folds: Set<Int?>) -> Candidate {
    Candidate(arm: arm, models: models.filter { folds.contains($0.trial.fold) })
  }

  /// The balanced accuracy on the original images, per patient if patients have several; `nil` without models.
  var balancedAccuracy: MeasuredAccuracy? {
    let scope: Metric.Scope = arm.decidesOnPatients ? .patients : []
    let pooled = PooledPredictions(models, in: arm.testSets, scope: scope).balancedAccuracy
    return pooled.flatMap(MeasuredAccuracy.init) ?? accuracy(by: Metric(.balancedAccuracy))
      ?? accuracy(by: .testAccuracy)
  }

  /// Returns an accuracy; `nil` unless most models have it, since the edited images of the others are then doubtful.
  func accuracy(by metric: Metric) -> MeasuredAccuracy? {
    // An upper bound of the robust accuracy is still the accuracy on the edited images, on which a model can fail.
    func value(of record: TrialRecord) -> Double? {
      metric.value(of: record) ?? (metric == .robustAccuracy ? record.result?.robustness?.maxRobustAccuracy : nil)
    }

    let measured = models.filter { value(of: $0) != nil }
    guard 2 * measured.count > models.count, let mean = measured.mean(of: value) else { return nil }
    return MeasuredAccuracy(arm.testSets.scores(of: measured, by: metric, value: value))
      ?? MeasuredAccuracy(mean, imageCount: measured.testImageCount)
  }

  /// Returns the score of a model that always predicts the most frequent class.
  func scoreByGuessing(in test: ShortcutTest, _ source: ImageSource) -> Double {
    // Only the swap test is no mean over the classes.
    let classes = test == .swap ? arm.swappedClasses : []
    let shares = Dictionary(grouping: classes, by: \.self).values.map { Double($0.count) / Double(classes.count) }
    return (source.chanceAccuracy + (shares.max() ?? source.chanceAccuracy)) / 2
  }

  /// Returns the accuracy in each test in which a shortcut misleads, of those that the models have.
  /// - Parameter columns: the columns that are known to be shortcuts.
  func misledAccuracies(in source: ImageSource, columns: [ScreenedColumn]) -> [(ShortcutTest, MeasuredAccuracy)] {
    let edits: [Metric.Quantity] = [.swapAccuracy, .robustAccuracy, .accuracyRegionRemoved, .accuracyRegionAdded]
    let metrics = (edits + source.variants.map(Metric.Quantity.accuracy(on:))).map { Metric($0) }
    let edited = metrics.compactMap { metric in accuracy(by: metric).map { (ShortcutTest.edit(metric: metric), $0) } }
    let groups = columns.compactMap { column in
      let scores = PooledPredictions(models, in: arm.testSets).accuracyOnWorstGroups(of: column)
      return scores.flatMap(MeasuredAccuracy.init).map { (ShortcutTest.worstGroups(column: column.name), $0) }
    }
    return groups + edited
  }
}
