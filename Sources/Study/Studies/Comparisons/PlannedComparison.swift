import Documents

/// A comparison of two arms by one metric. p-values are corrected over all planned comparisons.
package struct PlannedComparison: Codable, Sendable, Hashable {
  /// The name of the experiment; `nil` for all experiments that have both arms.
  package var experiment: String?

  package var metric: Metric
  package var reference: String
  package var arm: String

  package init(experiment: String? = nil, metric: Metric, reference: String, arm: String) {
    self.experiment = experiment
    self.metric = metric
    self.reference = reference
    self.arm = arm
  }

  /// The maximum number of comparisons. With more comparisons, the correction of p-values would leave hardly any
  /// statistical power.
  private static let maxCount = 200

  /// Reads an item of the list `comparisons`: each of its arms is compared with the reference by each of its metrics.
  private static func comparisons(_ field: DocumentField, in experiments: [Experiment]) throws -> [PlannedComparison] {
    let fields = try field.fields(known: ["experiment", "metrics", "reference", "arms"])
    let experiment = try fields["experiment"]?.name(
      expected: "an experiment of the study", among: experiments.map(\.name))
    let arms = experiments.filter { experiment == nil || $0.name == experiment }
      .flatMap { $0.arms.flatMap { [$0.name, $0.baseName] } }.filter { !$0.isEmpty }
    let reference = try fields.required("reference").name(expected: "an arm of the study", among: arms)
    let comparedArms = try fields.required("arms").items(expected: "arms").map { field in
      let name = try field.name(expected: "an arm of the study", among: arms)
      guard name != reference else { throw field.error("`\(name)` is the reference; name other arms") }
      return name
    }
    let comparedExperiments = experiments.filter { candidate in
      (experiment == nil || candidate.name == experiment) && !candidate.arms(named: reference).isEmpty
    }
    for arm in comparedArms where !comparedExperiments.contains(where: { !$0.arms(named: arm).isEmpty }) {
      throw field.error(
        "`\(arm)` and `\(reference)` belong to different experiments; only arms of the same experiment can be compared")
    }
    let metrics = try fields.required("metrics").items(expected: "metrics").map { field in
      let metric = try Metric(field)
      if metric.quantity.needsMask, comparedExperiments.allSatisfy({ !$0.source.mayHaveMasks }) {
        // Throws, since the source has no masks.
        try comparedExperiments.first?.source.requireMasks(for: metric.name, at: field)
      }
      return metric
    }
    return comparedArms.flatMap { arm in
      metrics.map { PlannedComparison(experiment: experiment, metric: $0, reference: reference, arm: arm) }
    }
  }

  /// Reads the list `comparisons`.
  package static func list(_ field: DocumentField, in experiments: [Experiment]) throws -> [PlannedComparison] {
    var all: [PlannedComparison] = []
    for item in try field.items(expected: "comparisons") {
      for comparison in try comparisons(item, in: experiments) {
        guard !all.contains(comparison) else {
          throw item.error(
            "duplicate comparison of `\(comparison.arm)` with `\(comparison.reference)` by `\(comparison.metric.name)`")
        }
        all.append(comparison)
      }
    }
    guard all.count <= maxCount else {
      throw field.error("\(all.count) comparisons are too many; plan at most \(maxCount)")
    }
    return all
  }
}

extension Metric {
  init(_ field: DocumentField) throws {
    let name = field.node.text ?? ""
    guard let metric = Metric(name: name) else {
      throw field.error(
        expected: "a metric, such as hirescam_inside or test_accuracy",
        suggestion: SpellingSuggestion.text(for: name, among: (Metric.all + Metric.scoped).map(\.name)))
    }
    self = metric
  }
}

extension DocumentField {
  fileprivate func name(expected: String, among names: [String]) throws -> String {
    guard let name = node.text, names.contains(name) else {
      throw error(expected: expected, suggestion: SpellingSuggestion.text(for: node.text ?? "", among: names))
    }
    return name
  }
}

extension Study {
  /// The default metrics for comparing arms. Only a few, since each costs power in the correction of p-values.
  package static func defaultMetrics(for source: ImageSource) -> [Metric] {
    [.robustAccuracy, source.accuracyMetric, .hirescamInside]
  }

  /// The planned comparisons of each experiment, with `experiment` set, except those by metrics that it does not have.
  /// Without a plan in the study file, the first arm of each experiment is compared with all others.
  package var plannedComparisons: [PlannedComparison] {
    experiments.flatMap { experiment -> [PlannedComparison] in
      let planned =
        comparisons.isEmpty
        ? experiment.defaultComparisons
        : comparisons.filter { $0.experiment == nil || $0.experiment == experiment.name }
      return planned.filter { experiment.evaluates($0.metric) }.flatMap(experiment.comparisons)
    }
  }
}

extension Experiment {
  /// The arm with this name, or all combinations of the arm that has this name in the study file.
  fileprivate func arms(named name: String) -> [Arm] {
    arms.first { $0.name == name }.map { [$0] } ?? arms.filter { $0.baseName == name }
  }

  /// Returns whether an arm stays out of the verdict unless `comparisons` names it. That holds if it adds an adjustment
  /// for a group, since only the user knows whether the group is a shortcut or a true sign.
  package func isOptional(_ arm: Arm) -> Bool {
    arm.adjustsForGroups && arms.first?.adjustsForGroups == false
  }

  /// The first arm of the study file against the others or, if it is the only one, its first combination.
  fileprivate var defaultComparisons: [PlannedComparison] {
    let arms = arms.filter { !isOptional($0) }
    let baseNames = arms.map(\.baseName).uniqued()
    let names = baseNames.count > 1 ? baseNames : arms.map(\.name)
    return names.dropFirst().flatMap { name in
      Study.defaultMetrics(for: source).map { PlannedComparison(metric: $0, reference: names[0], arm: name) }
    }
  }

  /// The comparisons of single arms that a comparison stands for. If it names arms with lists of values, each
  /// combination is compared with the one that has the same values.
  fileprivate func comparisons(for planned: PlannedComparison) -> [PlannedComparison] {
    let references = arms(named: planned.reference)
    let compared = arms(named: planned.arm)
    let namesCombination = (references + compared).contains {
      $0.sweep != nil && ($0.name == planned.reference || $0.name == planned.arm)
    }
    return compared.flatMap { arm in
      references.filter { $0.name != arm.name && (namesCombination || $0.agreesInSweptValues(with: arm)) }.map {
        PlannedComparison(experiment: name, metric: planned.metric, reference: $0.name, arm: arm.name)
      }
    }
  }

  package func evaluates(_ metric: Metric) -> Bool {
    guard metric.isDefined(for: source) else { return false }
    guard let method = metric.method else {
      if evaluation.skipsVariants, metric.quantity.variant != nil { return false }
      if metric.quantity.isOfSwapTest {
        // Without classes, the images have not been read.
        let mayBeInColor = source.format.channels == 3 || source.format.classes.isEmpty
        return evaluation.swapTest == .always || (evaluation.swapTest == .auto && mayBeInColor)
      }
      return !evaluation.skipsRobustness || !metric.quantity.changesMaskedRegions
    }
    let isSlow = method.isSlow || metric.quantity.isSlow
    return evaluation.methods.contains(method) && (!isSlow || evaluation.slowMethodImages > 0)
  }

  /// Whether two arms are matched: trial k has the same seed, learning rate and, if both sample them, other
  /// settings. Arms with an adaptive search are never matched, since their values depend on the results.
  package func areMatched(_ first: Arm, _ second: Arm) -> Bool {
    let arms = [first, second]
    let rates = arms.map { $0.searchSpace.contains("learning_rate") ? nil : $0.learningRate }
    // A linear probe has no learning rate.
    let haveSameRates = rates[0] == rates[1] || arms.contains(where: \.isLinearProbe)
    return haveSameRates && !arms.contains(where: \.isAdaptive) && first.hasSameSamples(as: second)
  }
}
