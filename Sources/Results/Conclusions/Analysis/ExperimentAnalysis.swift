import Documents
import Studies
import TrialResults

/// The arms of an experiment, their comparisons, and the metric by which they are judged.
package struct ExperimentAnalysis: Sendable {
  package let settings: Experiment

  /// The arms, of which there is at least one.
  package let arms: [ArmAnalysis]

  /// The arms that the verdict is about: all except the optional ones that no comparison names.
  package let judgedArms: [ArmAnalysis]

  package let leaderboard: Leaderboard

  /// The reported metrics that have a value.
  package let metrics: [Metric]

  /// The arms on one test set, and the metric that matters most there.
  package struct TestSet: Sendable {
    /// The name of an external test set; `nil` for the study's own test images.
    package let name: String?

    package let metric: Metric
    package let arms: [ArmAnalysis]
  }

  /// The study's own test images, and then the external test sets from the oldest. Nothing about the first depends on
  /// the others.
  package private(set) var testSets: [TestSet] = []

  /// The arms against which the verdict judges the others: one, or those of a list, the best in validation first.
  private let references: [ArmAnalysis]

  /// The reference whose shortcuts and results stand for those without a mitigation.
  package var mainReference: ArmAnalysis { references[0] }

  package var comparisons: [ArmComparison] = []

  /// The comparisons by the metric of each test set, for the arms that `comparisons` leaves out.
  package var unplannedComparisons: [ArmComparison] = []

  /// - Parameter areDefaults: whether `planned` are the default comparisons, since the study file has none.
  init(
    _ leaderboard: Leaderboard, arms: [ArmAnalysis], planned: [PlannedComparison], areDefaults: Bool,
    plan: AnalysisPlan?
  ) {
    let experiment = leaderboard.experiment
    settings = experiment
    self.arms = arms
    self.leaderboard = leaderboard
    judgedArms = arms.filter { arm in
      !experiment.isExploratory(arm.settings) || planned.contains { [$0.arm, $0.reference].contains(arm.name) }
    }
    metrics = Self.reportedMetrics(experiment, planned).filter(arms.haveValues)
    let inTime = planned.filter { plan?.lateAddition(of: $0) == nil }
    let main = inTime.isEmpty ? planned : inTime
    references = Self.references(among: arms, in: main, leaderboard.ranking)
    let namedMetrics = areDefaults ? [] : main.map(\.metric)
    testSets = [TestSet(name: nil, metric: ownMetric(named: namedMetrics), arms: arms)]
    // The letter misleads on the study's own test images, so that their accuracy is the true answer.
    if source.stampedClass == nil || !namedMetrics.isEmpty {
      testSets += mainReference.testSets.externalTests(of: name).compactMap { testSet($0, named: namedMetrics) }
    }
    let againstReference = main.filter { planned in
      arms[named: planned.arm].map(verdictReference)?.name == planned.reference
    }
    for set in testSets {
      // Without external test sets, their comparisons are listed as not made.
      let own = planned.filter { testSets.count == 1 || $0.metric.scope.contains(.external) == (set.name != nil) }
      let added = addedComparisons(to: againstReference, on: set, areDefaults: areDefaults).filter { !own.contains($0) }
      // Unless the study names its metrics, one decides, and is not corrected for the tests of the others.
      let hasSecondaryMetrics = !added.isEmpty || (areDefaults && source.countsPatients(in: set.metric))
      compare(added + own, on: set) { comparison in
        guard plan?.lateAddition(of: comparison) == nil, !inTime.isEmpty else { return .exploratory }
        return hasSecondaryMetrics && comparison.metric != set.metric ? .secondary : .planned
      }
    }
  }

  private static func references(among arms: [ArmAnalysis], in planned: [PlannedComparison], _ ranking: Ranking)
    -> [ArmAnalysis]
  {
    let first = arms.first { $0.name == planned.first?.reference } ?? arms[0]
    let listed = arms.filter { $0.settings.baseName == first.settings.baseName }
    // If the values of the list are compared with each other, the study has named the reference among them.
    let ofOtherArms = planned.filter { listed[named: $0.arm] == nil }.map(\.reference)
    guard ofOtherArms.contains(first.name) else { return [first] }
    let names = (ranking.configurations.map(\.arm.name) + listed.map(\.name).sorted()).uniqued()
    return names.filter(ofOtherArms.contains).compactMap { listed[named: $0] }
  }

  /// Returns the arm against which the verdict judges an arm: the best reference with the same values of shared lists.
  package func verdictReference(for arm: ArmAnalysis) -> ArmAnalysis {
    references.first { $0.name != arm.name && $0.settings.hasSameGridValues(as: arm.settings) } ?? mainReference
  }

  /// Adds some comparisons on a test set, and unplanned ones for the other arms.
  private mutating func compare(
    _ planned: [PlannedComparison], on set: TestSet, role: (PlannedComparison) -> ArmComparison.Role
  ) {
    var pairs = Set(comparisons.map { [$0.arm.name, $0.reference.name] })
    for planned in planned {
      guard let arm = set.arms[named: planned.arm], let reference = set.arms[named: planned.reference] else { continue }
      var comparison = ArmComparison(
        experiment: settings, metric: planned.metric, arm: arm, reference: reference, role: role(planned))
      comparison.isFirstOfPair = pairs.insert([planned.arm, planned.reference]).inserted
      comparisons.append(comparison)
    }
    let compared = Set(decidingComparisons(on: set).map(\.arm.name) + [mainReference.name])
    let others = Set(judgedArms.map(\.name)).subtracting(compared)
    for arm in set.arms where others.contains(arm.name) {
      let reference = set.arms[named: verdictReference(for: arm).name] ?? mainReference
      unplannedComparisons.append(
        ArmComparison(experiment: settings, metric: set.metric, arm: arm, reference: reference, role: .unplanned))
    }
  }

  /// Returns the same comparisons by the metric of a test set if the study does not name it. If it is external, the
  /// study's other metrics are compared there too: an arm may gain sensitivity only by losing specificity.
  private func addedComparisons(to planned: [PlannedComparison], on set: TestSet, areDefaults: Bool)
    -> [PlannedComparison]
  {
    func comparison(_ planned: PlannedComparison, by metric: Metric) -> PlannedComparison {
      var comparison = planned
      comparison.metric = metric
      return comparison
    }

    guard !planned.contains(where: { $0.metric == set.metric }) else { return [] }
    var added = planned.map { comparison($0, by: set.metric) }
    if set.name != nil, !areDefaults {
      for original in planned where Metric.Quantity.predictionQuantities.contains(original.metric.quantity) {
        let metric = Metric(original.metric.quantity, scope: set.metric.scope)
        if set.arms.haveValues(of: metric) { added.append(comparison(original, by: metric)) }
      }
    }
    return added.uniqued()
  }

  /// Returns an external test set with the study's first metric of predictions, or else the AUROC of two classes and
  /// the balanced accuracy of more; `nil` if no model has results on it.
  /// - Parameter named: the metrics that the study file names, in their order.
  private func testSet(_ test: ExternalTest, named: [Metric]) -> TestSet? {
    let arms = arms(on: test)
    let first = named.prefix(1).map(\.quantity).first(where: Metric.Quantity.predictionQuantities.contains)
    // Images of a single class have no AUROC.
    let quantities = [first ?? (source.format.classes.count == 2 ? .auroc : .balancedAccuracy), .testAccuracy]
    let defaults = quantities.flatMap { [Metric($0, scope: [.external, .patients]), Metric($0, scope: .external)] }
      .filter { source.label == nil || !$0.scope.contains(.patients) }
    let metric = (named.filter { $0.scope.contains(.external) } + defaults).first(where: arms.haveValues)
    return metric.map { TestSet(name: test.name, metric: $0, arms: arms) }
  }

  /// Returns the metric for the study's own test images. It is the first of these that applies: the first one that the
  /// study file names; the accuracy with a misleading shortcut, if one is known and it can be measured; the AUROC of
  /// two classes; the accuracy. By default, predictions count per patient if patients have several images.
  private func ownMetric(named: [Metric]) -> Metric {
    func firstWithValues(_ quantity: Metric.Quantity, _ scopes: [Metric.Scope]) -> Metric? {
      scopes.map { Metric(quantity, scope: $0) }.first(where: hasValues)
    }

    if let first = named.first(where: { !$0.scope.contains(.external) }) { return first }
    if source.stampedClass != nil, let accuracy = firstWithValues(.balancedAccuracy, [.patients, []]) {
      return accuracy
    }
    let trained = judgedArms.filter { !$0.included.isEmpty }
    if judgedArms.count > 1, hasKnownShortcut, hasValues(.robustAccuracy),
      trained.allSatisfy({ !$0.values(of: .robustAccuracy).isEmpty })
    {
      return .robustAccuracy
    }
    if source.customDataset != nil, source.format.classes.count == 2,
      let auroc = firstWithValues(.auroc, source.label == nil ? [.patients, []] : [[]])
    {
      return auroc
    }
    return firstWithValues(source.accuracyMetric.quantity, [.patients]) ?? source.accuracyMetric
  }

  /// Whether a shortcut was planted or marked, or whether the reference is found to rely on one.
  private var hasKnownShortcut: Bool {
    source.customDataset == nil || source.format.masksMarkIrrelevantRegion
      || ShortcutReliance(mainReference, in: source)?.isDetected == true
  }

  package var name: String { settings.name }

  package var source: ImageSource { settings.source }

  package func hasValues(_ metric: Metric) -> Bool {
    arms.haveValues(of: metric)
  }

  /// Returns the comparison of each other arm with its reference on a test set, in the order of the arms.
  func decidingComparisons(on set: TestSet) -> [ArmComparison] {
    let all = (comparisons + unplannedComparisons).filter {
      $0.metric == set.metric && $0.testSet == set.name && $0.reference.name == verdictReference(for: $0.arm).name
    }
    return arms.compactMap { arm in all.first { $0.arm.name == arm.name } }
  }

  /// A score for how well the experiment answers the study's question. Of the experiments with the highest value, the
  /// first one is taken.
  var relevance: Int {
    if testSets.flatMap(decidingComparisons).contains(where: { $0.role != .unplanned && $0.test != nil }) { return 3 }
    if !comparisons.isEmpty { return 2 }
    return arms.contains { !$0.included.isEmpty } ? 1 : 0
  }

  /// The reference in the arm's first planned comparison, or the experiment's first arm; `nil` for that arm.
  package func reference(for arm: ArmAnalysis) -> ArmAnalysis? {
    if let planned = comparisons.first(where: { $0.arm.name == arm.name }) { return planned.reference }
    return arms.first?.name == arm.name ? nil : arms.first
  }

  /// Returns the metrics that the report shows: planned metrics, metrics of predictions, and the fractions of heatmaps
  /// inside the mask and on the shortcut.
  private static func reportedMetrics(_ experiment: Experiment, _ planned: [PlannedComparison]) -> [Metric] {
    let shortcutQuantity = experiment.source.shortcutQuantity
    return (Metric.all(regions: experiment.source.format.regionNames) + Metric.scoped).filter { metric in
      let isReportedByDefault =
        switch metric.quantity {
        case .inside: true
        case _ where metric.quantity == shortcutQuantity: metric.method == .hirescam || metric.method == .gradcam
        case .worstClassAccuracy, .worstGroupAccuracy: false
        default: !metric.quantity.needsHeatmap
        }
      return experiment.evaluates(metric) && (isReportedByDefault || planned.contains { $0.metric == metric })
    }
  }
}

extension ExperimentAnalysis {
  /// The arms on one external test set, whose metrics are no longer means over several.
  package func arms(on test: ExternalTest) -> [ArmAnalysis] {
    arms.map { arm in
      let testSets = arm.testSets.only(test)
      return ArmAnalysis(
        arm.settings, legend: arm.legend, in: settings, records: testSets.completing(arm.records),
        testSets: testSets, testSet: test.name, winner: arm.winner)
    }
  }

  /// Returns the models of an arm whose mean `heatsweep predict` uses.
  package func members(of arm: ArmAnalysis) -> [TrialRecord] {
    leaderboard.ranking.best { $0.name == arm.name }?.members ?? []
  }
}

extension [ArmAnalysis] {
  package subscript(named name: String) -> ArmAnalysis? { first { $0.name == name } }

  func haveValues(of metric: Metric) -> Bool {
    contains { !$0.values(of: metric).isEmpty }
  }
}
