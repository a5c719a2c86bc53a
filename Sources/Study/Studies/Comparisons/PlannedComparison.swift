import Documents

/// A comparison of two arms by one metric. p-values are corrected for multiple testing over all planned comparisons.
package struct PlannedComparison: Codable, Sendable, Hashable {
  /// The name of the experiment. In `Study.comparisons`, `nil` stands for every experiment that has both arms.
  package var experiment: String?

  package var metric: Metric

  /// The name of the baseline arm.
  package var reference: String

  /// The name of the arm that is compared with the baseline.
  package var arm: String

  package init(experiment: String? = nil, metric: Metric, reference: String, arm: String) {
    self.experiment = experiment
    self.metric = metric
    self.reference = reference
    self.arm = arm
  }
}

extension Study {
  /// Returns the default metrics for comparing arms: only a few, since each further test costs statistical power.
  package static func defaultMetrics(for source: ImageSource) -> [Metric] {
    [.robustAccuracy, source.accuracyMetric, .hirescamInside]
  }

  /// The comparisons of all experiments, with `experiment` set. Metrics that an experiment lacks are left out.
  /// Without a plan in the study file, the first arm of each experiment is compared with all others.
  package var plannedComparisons: [PlannedComparison] {
    experiments.flatMap { experiment -> [PlannedComparison] in
      let planned =
        comparisons.isEmpty
        ? experiment.defaultComparisons
        : comparisons.filter { $0.experiment == nil || $0.experiment == experiment.baseName }
      // Different items of the plan may expand to the same comparison, which must be tested only once.
      return planned.filter { experiment.evaluates($0.metric) }.flatMap(experiment.expand).uniqued()
    }
  }
}

extension Experiment {
  /// Returns the arm with a name, or all grid points of the arm that has this name in the study file.
  func arms(named name: String) -> [Arm] {
    arms.first { $0.name == name }.map { [$0] } ?? arms.filter { $0.baseName == name }
  }

  /// The comparisons of all other arms with the first one. If there is only one arm, its grid points are compared.
  fileprivate var defaultComparisons: [PlannedComparison] {
    let baseNames = arms.map(\.baseName).uniqued()
    let names = baseNames.count > 1 ? baseNames : arms.map(\.name)
    return names.dropFirst().flatMap { name in
      Study.defaultMetrics(for: source).map { PlannedComparison(metric: $0, reference: names[0], arm: name) }
    }
  }

  /// Returns the comparisons of single arms that a comparison expands to. If it names arms with grids, each grid point
  /// is compared with the other arm's grid point that has the same values.
  fileprivate func expand(_ planned: PlannedComparison) -> [PlannedComparison] {
    let references = arms(named: planned.reference)
    let compared = arms(named: planned.arm)
    // A grid point that is named explicitly is compared regardless of its values.
    let refersToGridPoint = (references + compared).contains {
      $0.sweep != nil && ($0.name == planned.reference || $0.name == planned.arm)
    }
    return compared.flatMap { arm in
      references.filter { $0.name != arm.name && (refersToGridPoint || $0.hasSameGridValues(as: arm)) }.map {
        PlannedComparison(experiment: name, metric: planned.metric, reference: $0.name, arm: arm.name)
      }
    }
  }
}
