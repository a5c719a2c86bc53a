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

  /// The comparisons of all experiments, each with `experiment` set. Metrics that an experiment does not evaluate are
  /// left out. If the study file lists no comparisons, each experiment compares its first arm with all its other arms.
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
  /// Returns the arm with exactly this name or, failing that, all grid points of the arm with this `baseName`.
  func arms(named name: String) -> [Arm] {
    arms.first { $0.name == name }.map { [$0] } ?? arms.filter { $0.baseName == name }
  }

  /// The comparisons of the first arm with each other arm. If the study file defines only one arm, its first grid point
  /// is compared with its other grid points.
  fileprivate var defaultComparisons: [PlannedComparison] {
    let baseNames = arms.map(\.baseName).uniqued()
    let names = baseNames.count > 1 ? baseNames : arms.map(\.name)
    return names.dropFirst().flatMap { name in
      Study.defaultMetrics(for: source).map { PlannedComparison(metric: $0, reference: names[0], arm: name) }
    }
  }

  /// Expands a comparison that may name whole grids into comparisons of individual arms. Each grid point of one arm is
  /// paired with the grid points of the other arm that have the same grid values.
  fileprivate func expand(_ planned: PlannedComparison) -> [PlannedComparison] {
    let references = arms(named: planned.reference)
    let compared = arms(named: planned.arm)
    // If the comparison names a single grid point, the grid values of the two arms do not have to match.
    let refersToGridPoint = (references + compared).contains {
      $0.search.gridPoint != nil && ($0.name == planned.reference || $0.name == planned.arm)
    }
    return compared.flatMap { arm in
      references.filter { $0.name != arm.name && (refersToGridPoint || $0.hasSameGridValues(as: arm)) }.map {
        PlannedComparison(experiment: name, metric: planned.metric, reference: $0.name, arm: arm.name)
      }
    }
  }
}
