import Studies

/// The models among which a `Shortfall` is looked for.
struct ShortfallSearch {
  private let models: [ArmAccuracies]
  private let metrics: [Metric]

  /// - Parameter excluded: the names of the arms that are no alternative.
  init(in experiment: ExperimentAnalysis, excluding excluded: Set<String>) {
    let source = experiment.source
    // Patients are what a model decides on if there are any, and rare classes must not hide behind frequent ones.
    let original = [Metric(.balancedAccuracy, scope: .patients), Metric(.balancedAccuracy), .testAccuracy]
    let edited: [Metric.Quantity] = [.robustAccuracy, .accuracyRegionRemoved, .accuracyRegionAdded, .swapAccuracy]
    let variants = source.variants.map { Metric(.accuracy(on: $0)) }
    let metrics = [original.first(where: experiment.hasValues) ?? .testAccuracy] + edited.map { Metric($0) } + variants
    self.metrics = metrics
    models = experiment.arms.filter { !excluded.contains($0.name) }
      .map { ArmAccuracies($0, in: experiment, by: metrics) }
  }

  /// Returns the largest shortfall of an arm; `nil` if it has none.
  func shortfall(of arm: String) -> Shortfall? {
    models.first { $0.name == arm }.flatMap { shortfall(of: $0, behind: models) }
  }

  /// Returns the arm to use instead of one that has a shortfall, and that shortfall; `nil` if no arm is a remedy.
  ///
  /// The remedy is an arm without any shortfall. If all have one, it is an arm whose worst accuracy is far higher. Of
  /// several, that with the highest worst accuracy is taken.
  func remedy(for arm: String) -> (arm: String, shortfall: Shortfall)? {
    guard let failing = models.first(where: { $0.name == arm }), let largest = shortfall(of: failing, behind: models)
    else { return nil }
    // An arm that was hardly tested where this one fails may have no shortfall only for that reason.
    let others = models.filter { other in
      let accuracy = other.accuracy(largest.metric, on: other.folds(with: largest.metric)) ?? 0
      return other.name != arm && accuracy > largest.accuracy && !other.isOverestimated(largest.metric)
    }
    .sorted { $0.worstAccuracy > $1.worstAccuracy }
    let remedy =
      others.first { shortfall(of: $0, behind: models) == nil }
      ?? others.first { $0.worstAccuracy - failing.worstAccuracy >= Shortfall.minGap }
    return remedy.map { ($0.name, shortfall(of: failing, behind: [$0]) ?? largest) }
  }

  private func shortfall(of model: ArmAccuracies, behind others: [ArmAccuracies]) -> Shortfall? {
    let all = others.flatMap { other in metrics.compactMap { Shortfall(of: model, behind: other, by: $0) } }
    return all.max { $0.otherAccuracy - $0.accuracy < $1.otherAccuracy - $1.accuracy }
  }
}
