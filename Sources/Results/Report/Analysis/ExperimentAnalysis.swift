import Statistics
import Studies

/// The arms of an experiment, their comparisons, and the metric by which they are judged.
struct ExperimentAnalysis: Sendable {
  let settings: Experiment

  /// The arms, of which there is at least one.
  let arms: [ArmAnalysis]

  /// The arms that the verdict is about: all except the optional ones that no comparison names.
  let judgedArms: [ArmAnalysis]

  let ranking: Ranking

  /// The reported metrics that have a value.
  let metrics: [Metric]

  /// The metric that matters most. It is the first of these that applies: a metric on the external test set; the metric
  /// of the first comparison in the study file; the accuracy with a misleading shortcut, if one is known and it can be
  /// measured; the AUROC of two classes; the accuracy. By default, predictions count per patient if patients have
  /// several images.
  private(set) var decidingMetric = Metric.testAccuracy

  /// The arm against which the verdict judges all others.
  let mainReference: ArmAnalysis

  var comparisons: [ArmComparison] = []

  /// The comparisons by `decidingMetric`, for the arms that `comparisons` leaves out.
  var unplannedComparisons: [ArmComparison] = []

  /// - Parameter areDefaults: whether `planned` are the default comparisons, since the study file has none.
  init(
    _ experiment: Experiment, arms: [ArmAnalysis], metrics: [Metric], planned: [PlannedComparison], areDefaults: Bool,
    plan: AnalysisPlan?
  ) {
    settings = experiment
    self.arms = arms
    ranking = Ranking(arms.flatMap(\.records), in: experiment)
    judgedArms = arms.filter { arm in
      !experiment.isOptional(arm.settings) || planned.contains { [$0.arm, $0.reference].contains(arm.name) }
    }
    self.metrics = metrics.filter { metric in arms.contains { !$0.values(of: metric).isEmpty } }
    let inTime = planned.filter { plan?.lateAddition(of: $0) == nil }
    let main = inTime.isEmpty ? planned : inTime
    mainReference = arms.first { $0.name == main.first?.reference } ?? arms[0]
    decidingMetric = chooseMetric(planned: areDefaults ? [] : main.map(\.metric))

    let againstReference = main.filter { $0.reference == mainReference.name }
    let added = addedComparisons(to: againstReference, areDefaults: areDefaults).filter { !planned.contains($0) }
    // Unless the study has chosen its metrics, one decides, and does not pay for the tests of the others.
    let hasSecondaryMetrics = !added.isEmpty || (areDefaults && source.countsPatients(in: decidingMetric))
    var pairs: Set<[String]> = []
    comparisons = (added + planned).compactMap { planned in
      guard let arm = arms.first(where: { $0.name == planned.arm }),
        let reference = arms.first(where: { $0.name == planned.reference })
      else { return nil }
      let isSecondary = hasSecondaryMetrics && planned.metric != decidingMetric
      let isLate = plan?.lateAddition(of: planned) != nil || inTime.isEmpty
      let role: ArmComparison.Role =
        if isLate {
          .exploratory
        } else if isSecondary {
          .secondary
        } else {
          .planned
        }
      var comparison = ArmComparison(
        experiment: experiment, metric: planned.metric, arm: arm, reference: reference, role: role)
      comparison.isFirstOfPair = pairs.insert([planned.arm, planned.reference]).inserted
      return comparison
    }
    let compared = Set(decidingComparisons.map(\.arm.name) + [mainReference.name])
    unplannedComparisons = judgedArms.filter { !compared.contains($0.name) }.map { arm in
      ArmComparison(
        experiment: experiment, metric: decidingMetric, arm: arm, reference: mainReference, role: .unplanned)
    }
  }

  /// Returns the same comparisons by the deciding metric if the study does not name it. If it is external, the study's
  /// other metrics are compared there too: an arm may gain sensitivity only by losing specificity.
  private func addedComparisons(to planned: [PlannedComparison], areDefaults: Bool) -> [PlannedComparison] {
    func comparison(_ planned: PlannedComparison, by metric: Metric) -> PlannedComparison {
      var comparison = planned
      comparison.metric = metric
      return comparison
    }

    guard !planned.contains(where: { $0.metric == decidingMetric }) else { return [] }
    var added = planned.map { comparison($0, by: decidingMetric) }
    if decidingMetric.scope.contains(.external), !areDefaults {
      for original in planned where Metric.Quantity.predictionQuantities.contains(original.metric.quantity) {
        let metric = Metric(original.metric.quantity, scope: decidingMetric.scope)
        if hasValues(metric) { added.append(comparison(original, by: metric)) }
      }
    }
    return added.uniqued()
  }

  /// - Parameter planned: the metrics that the study file names, in their order.
  private func chooseMetric(planned: [Metric]) -> Metric {
    func firstWithValues(_ quantity: Metric.Quantity, _ scopes: [Metric.Scope]) -> Metric? {
      scopes.map { Metric(quantity, scope: $0) }.first(where: hasValues)
    }

    // The letter misleads on the test images, so that their accuracy is the true answer.
    if source.stampedClass != nil, planned.isEmpty, let accuracy = firstWithValues(.balancedAccuracy, [.patients, []]) {
      return accuracy
    }
    if let external = planned.first(where: { $0.scope.contains(.external) }), hasValues(external) { return external }
    var quantity: Metric.Quantity = source.format.classes.count == 2 ? .auroc : .balancedAccuracy
    if let first = planned.first, Metric.Quantity.predictionQuantities.contains(first.quantity) {
      quantity = first.quantity
    }
    if let external = firstWithValues(quantity, [[.external, .patients], .external]) { return external }
    // Images of a single class have no AUROC.
    if let external = firstWithValues(.testAccuracy, [[.external, .patients], .external]) { return external }
    if let first = planned.first { return first }
    let trained = judgedArms.filter { !$0.included.isEmpty }
    if judgedArms.count > 1, hasKnownShortcut, hasValues(.robustAccuracy),
      trained.allSatisfy({ !$0.values(of: .robustAccuracy).isEmpty })
    {
      return .robustAccuracy
    }
    if source.customDataset != nil, quantity == .auroc, let auroc = firstWithValues(.auroc, [.patients, []]) {
      return auroc
    }
    return firstWithValues(source.accuracyMetric.quantity, [.patients]) ?? source.accuracyMetric
  }

  /// Whether a shortcut was planted or marked, or whether the reference is found to rely on one.
  private var hasKnownShortcut: Bool {
    source.customDataset == nil || source.format.masksMarkIrrelevantRegion
      || ShortcutReliance(mainReference, in: source)?.isDetected == true
  }

  var name: String { settings.name }

  var source: ImageSource { settings.source }

  func hasValues(_ metric: Metric) -> Bool {
    arms.contains { !$0.values(of: metric).isEmpty }
  }

  /// The comparison of each other arm with `mainReference` by `decidingMetric`, in the order of the arms.
  var decidingComparisons: [ArmComparison] {
    let all = (comparisons + unplannedComparisons).filter {
      $0.metric == decidingMetric && $0.reference.name == mainReference.name
    }
    return arms.compactMap { arm in all.first { $0.arm.name == arm.name } }
  }

  /// A score for how well the experiment answers the study's question. Of the experiments with the highest value, the
  /// first one is taken.
  var relevance: Int {
    if decidingComparisons.contains(where: { $0.role != .unplanned && $0.test != nil }) { return 3 }
    if !comparisons.isEmpty { return 2 }
    return arms.contains { !$0.included.isEmpty } ? 1 : 0
  }

  /// The reference in the arm's first planned comparison, or the experiment's first arm; `nil` for that arm.
  func reference(for arm: ArmAnalysis) -> ArmAnalysis? {
    if let planned = comparisons.first(where: { $0.arm.name == arm.name }) { return planned.reference }
    return arms.first?.name == arm.name ? nil : arms.first
  }

  /// Returns the metrics that the report shows: planned metrics, metrics of predictions, and the fractions of heatmaps
  /// inside the mask and on the shortcut.
  static func reportedMetrics(_ experiment: Experiment, _ planned: [PlannedComparison]) -> [Metric] {
    let shortcutFraction = experiment.source.shortcutFraction
    return (Metric.all(regions: experiment.source.format.regionNames) + Metric.scoped).filter { metric in
      let isReportedByDefault =
        switch metric.quantity {
        case .inside: true
        case _ where metric.quantity == shortcutFraction: metric.method == .hirescam || metric.method == .gradcam
        case .worstClassAccuracy, .worstGroupAccuracy: false
        default: !metric.quantity.needsMap
        }
      return experiment.evaluates(metric) && (isReportedByDefault || planned.contains { $0.metric == metric })
    }
  }
}

extension ExperimentAnalysis {
  /// The arms on one external test set, whose metrics are no longer means over several.
  func arms(on test: ExternalTest) -> [ArmAnalysis] {
    arms.map { arm in
      let testSets = arm.testSets.only(test)
      return ArmAnalysis(
        arm.settings, label: arm.label, style: arm.style, in: settings, records: testSets.completing(arm.records),
        metrics: [], testSets: testSets)
    }
  }

  /// Returns the models of an arm whose mean `heatsweep predict` uses.
  func members(of arm: ArmAnalysis) -> [TrialRecord] {
    ranking.best { $0.name == arm.name }?.members ?? []
  }

  /// Returns an arm with only the models of its best configuration; `nil` unless a search has left others out.
  func bestConfiguration(of arm: ArmAnalysis) -> ArmAnalysis? {
    guard settings.isSearch else { return nil }
    let members = members(of: arm)
    guard members.count < arm.included.count else { return nil }
    return ArmAnalysis(
      arm.settings, label: arm.label, style: arm.style, in: settings, records: members, metrics: [],
      testSets: arm.testSets)
  }

  /// The deciding comparisons on each external test set, with Bonferroni's correction; empty unless there are several.
  var comparisonsByExternalTest: [(name: String, comparison: ArmComparison)] {
    let tests = mainReference.testSets.externalTests(of: name)
    guard tests.count > 1, decidingMetric.scope.contains(.external) else { return [] }
    let count = tests.count * (judgedArms.count - 1)
    return tests.flatMap { test -> [(name: String, comparison: ArmComparison)] in
      let arms = arms(on: test).filter { arm in judgedArms.contains { $0.name == arm.name } }
      guard let reference = arms.first(where: { $0.name == mainReference.name }) else { return [] }
      // If each patient of this set has one image, the metric per image is that per patient.
      let isUndefined = reference.values(of: decidingMetric).isEmpty
      let metric = isUndefined ? Metric(decidingMetric.quantity, scope: .external) : decidingMetric
      return arms.filter { $0.name != reference.name }.map { arm in
        var comparison = ArmComparison(
          experiment: settings, metric: metric, arm: arm, reference: reference, role: .unplanned)
        comparison.applyBonferroniCorrection(comparisonCount: count)
        return (test.name, comparison)
      }
    }
  }
}
