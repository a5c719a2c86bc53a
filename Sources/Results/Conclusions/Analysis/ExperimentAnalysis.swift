import Attribution
import Datasets
import Documents
import Studies
import TrialResults

/// The arms of an experiment, or of one of its labels: their shortcuts, their comparisons, and the chosen model.
package struct ExperimentAnalysis: Sendable {
  package let leaderboard: Leaderboard

  /// The arms, of which there is at least one.
  package let arms: [ArmAnalysis]

  /// The reported metrics that have a value.
  package let metrics: [Metric]

  /// The arms against which the others are judged: one, or those of a list, the best in validation first.
  private let references: [ArmAnalysis]

  /// The columns and the shortcuts; empty while trials are pending.
  package private(set) var columns: [ColumnAnalysis] = []
  package private(set) var shortcuts: [Shortcut] = []

  /// The columns that repeat the labels, and so are not tested: they have one value per class or, with several labels,
  /// a value of their own for most labels.
  package private(set) var labelCopies: [String] = []

  /// The study's own test images, and then the external test sets from the oldest.
  package private(set) var testSets: [TestSet] = []

  /// On each test set, each arm against its reference by `TestSet.metric`, and then the other planned comparisons.
  package internal(set) var comparisons: [ArmComparison] = []

  /// Each other arm against the `defaultArm`, by the `selectionMetric`.
  package private(set) var challenges: [ArmComparison] = []

  /// The chosen model; `nil` if no arm has a model.
  package private(set) var choice: ModelChoice?

  /// - Parameter ranked: the names of the arms, the best in validation first. All labels have the same order.
  init(
    _ leaderboard: Leaderboard, arms unscored: [ArmAnalysis], ranked: [String], study: Study,
    planned: [PlannedComparison], plan: AnalysisPlan?,
    isFinished: Bool
  ) {
    let inTime = planned.filter { plan?.lateAddition(of: $0) == nil }
    let main = inTime.isEmpty ? planned : inTime
    self.leaderboard = leaderboard
    arms = Self.scoring(unscored)
    metrics = Self.reportedMetrics(leaderboard.experiment, planned).filter(arms.haveValues)
    references = Self.references(among: arms, in: main, ranked: ranked)
    if isFinished, let defaultArm {
      let all = arms.filter { $0.name != defaultArm.name && !$0.included.isEmpty }.map {
        ArmComparison([($0, defaultArm)], by: selectionMetric, experiment: name, role: .choice)
      }
      let count = testCount(of: all.map(\.arm)) * source.labelCount
      challenges = all.decided(
        margin: study.equivalenceMargin, otherCount: count - all.count, isFinished: true)
    }
    choice = ModelChoice(in: self)
    if isFinished { findShortcuts(in: study) }
    testSets = makeTestSets(named: study.comparisons.isEmpty ? [] : main.map(\.metric))
    comparisons = testSets.flatMap {
      comparisons(on: $0, planned: planned, inTime: inTime, areDefaults: study.comparisons.isEmpty)
    }
  }

  package var settings: Experiment { leaderboard.experiment }
  package var name: String { settings.name }
  package var source: ImageSource { settings.source }
  package var dataset: DatasetRecord? { mainReference.testSets.datasets.first { $0.experiment == name } }

  /// The columns that are stored with the results, without those that do not fit the classes.
  package var screening: ColumnScreening {
    var screening = dataset?.screening ?? ColumnScreening()
    screening.columns.removeAll { !$0.isValid(classCount: source.format.classes.count) }
    return screening
  }

  package func hasValues(_ metric: Metric) -> Bool { arms.haveValues(of: metric) }

  private mutating func findShortcuts(in study: Study) {
    let labels = study.experiments.filter { $0.baseName == settings.baseName }.map(\.name)
    let ofLabels = mainReference.testSets.datasets.filter { labels.contains($0.experiment) }.flatMap(
      \.screening.columns)
    let marking = ofLabels.filter { $0.marks(classIndex: source.format.positiveClass) }.map(\.name)
    labelCopies = (screening.columns + ofLabels).filter { column in
      let repeatsLabels = labels.count > 1 && 2 * marking.count { $0 == column.name } > labels.count
      return (repeatsLabels || (!column.variesWithinClass && screening.columns.contains(column)))
        && ![.property, .site].contains(column.kind)
        && column.name != screening.group
    }.map(\.name).uniqued().sorted()
    let tested = [mainReference, chosenArm].uniqued(by: \.name)
    columns = ColumnAnalysis.all(
      of: screening.columns.filter { !labelCopies.contains($0.name) }, arms: arms, tested: tested.map(\.name))
    shortcuts = Shortcut.all(of: tested, in: self)
  }

  /// The properties that reveal the class with hardly any exception; empty if a shortcut was found, which says more.
  package var confoundedProperties: [String] {
    guard shortcuts.isEmpty else { return [] }
    return columns.map(\.column).filter { $0.kind == .property && $0.isNamed && !$0.isContradicted }.map(\.name)
  }

  // MARK: The choice of the model

  /// Returns the arms with the metrics of their score. The worst case covers the group, the masks and the swap test.
  /// An arm that lacks one of these metrics has no score, since leaving it out would favor that arm.
  private static func scoring(_ arms: [ArmAnalysis]) -> [ArmAnalysis] {
    let source = arms[0].source
    let others =
      source.customDataset == nil ? source.misleadingVariants.map(Quantity.accuracy(on:)) : [.worstGroupAccuracy]
    let worstCases = ([.robustAccuracy, .swapAccuracy] + others).map { Metric($0) }.filter(arms.haveValues)
    let accuracy = TestSet(arms).accuracy
    return arms.map { unscored in
      var arm = unscored
      arm.scoreMetrics = (accuracy, worstCases)
      return arm
    }
  }

  /// The metrics whose lowest value is the worst case of the score.
  package var worstCaseMetrics: [Metric] { mainReference.scoreMetrics.worstCases }

  /// The `SelectionMetric` on the study's own test images.
  package var selectionMetric: Metric {
    let accuracy = mainReference.scoreMetrics.accuracy
    return switch settings.evaluation.metric {
    case .score: worstCaseMetrics.isEmpty ? accuracy : Metric(.score)
    case .balancedAccuracy: accuracy
    case .auroc: Metric(.auroc, scope: accuracy.scope)
    case .worstGroupAccuracy: Metric(.worstGroupAccuracy)
    case .loss: Metric(.logLoss)
    }
  }

  /// The first arm with `mitigation: recommended`, or else the reference. Of a list of values, and if the arm has no
  /// model, the best in validation is taken. It is `nil` if no arm has a model.
  package var defaultArm: ArmAnalysis? {
    let intended = arms.first { $0.settings.isAlwaysRecommended && !$0.included.isEmpty } ?? mainReference
    let names = arms.filter { $0.settings.baseName == intended.settings.baseName }.map(\.name)
    let best = leaderboard.ranking.best { names.contains($0.name) } ?? leaderboard.ranking.best { _ in true }
    return best.flatMap { arms[named: $0.arm.name] }
  }

  /// The arm of the choice or, without any model, the reference.
  package var chosenArm: ArmAnalysis { choice.flatMap { arms[named: $0.arm] } ?? mainReference }

  /// Returns the number of tests that some arms count for. A search in a cross-validation has tried each of its
  /// configurations on the test images.
  func testCount(of arms: [ArmAnalysis]) -> Int {
    arms.reduce(0) { $0 + ($1.isOptimistic ? leaderboard.ranking.triedCounts[$1.name, default: 1] : 1) }
  }

  /// Returns whether an arm is significantly better than guessing, with a correction for all that were tried.
  package func isAboveChance(_ arm: String, on set: TestSet) -> Bool {
    set.arms[named: arm]?.scores(of: set.overall).isAboveChance(set.chance ?? 0, testCount: testCount(of: set.arms))
      == true
  }

  /// Returns the number of configurations that an arm and the others of its list have tried.
  func searchedCount(with arm: Arm) -> Int {
    let listed = arms.filter { $0.settings.baseName == arms[named: arm.name]?.settings.baseName }
    return listed.reduce(0) { $0 + leaderboard.ranking.triedCounts[$1.name, default: 0] }
  }

  // MARK: Comparisons

  /// The reference whose shortcuts and results stand for those without a mitigation.
  package var mainReference: ArmAnalysis { references[0] }

  private static func references(among arms: [ArmAnalysis], in planned: [PlannedComparison], ranked: [String])
    -> [ArmAnalysis]
  {
    let first = arms.first { $0.name == planned.first?.reference } ?? arms[0]
    let listed = arms.filter { $0.settings.baseName == first.settings.baseName }
    // If the values of the list are compared with each other, the study has named the reference among them.
    let ofOtherArms = planned.filter { listed[named: $0.arm] == nil }.map(\.reference)
    guard ofOtherArms.contains(first.name) else { return [first] }
    return (ranked + [first.name]).uniqued().filter(ofOtherArms.contains).compactMap { listed[named: $0] }
  }

  /// Returns the best reference that has the arm's values of shared lists; `nil` for the `mainReference`.
  package func reference(for arm: ArmAnalysis) -> ArmAnalysis? {
    guard arm.name != mainReference.name else { return nil }
    return references.first { $0.name != arm.name && $0.settings.hasSameGridValues(as: arm.settings) } ?? mainReference
  }

  /// Returns each of some arms, except the `mainReference`, with its reference among them.
  package func pairs(among arms: [ArmAnalysis]) -> [ArmComparison.Pair] {
    arms.compactMap { arm in reference(for: arm).flatMap { arms[named: $0.name] }.map { (arm, $0) } }
  }

  /// The verdict is about the first metric that the study file names, or else about that of a shortcut which was found
  /// or marked. Labels differ in their shortcuts, and so these do not count if there are several.
  private func makeTestSets(named: [Metric]) -> [TestSet] {
    let named = named + (settings.evaluation.metric == .score ? [] : [selectionMetric])
    let isMarked =
      source.customDataset == nil || (source.format.masksMarkIrrelevantRegion && source.stampedClass == nil)
    let ofShortcuts = shortcuts.compactMap(\.metric) + (isMarked ? [.robustAccuracy] : [])
    let preferred =
      named.filter { !$0.scope.contains(.external) } + (arms.count > 1 && source.labelCount == 1 ? ofShortcuts : [])
    let ofPredictions = named.prefix(1).filter { Quantity.predictionQuantities.contains($0.quantity) }
    let external =
      named.filter { $0.scope.contains(.external) }
      + ofPredictions.map { Metric($0.quantity, scope: $0.scope.union(.external)) }
    let others = mainReference.testSets.externalTests(of: name).map { TestSet(arms(on: $0), preferred: external) }
    return [TestSet(arms, preferred: preferred)] + others.filter { $0.arms.haveValues(of: $0.metric) }
  }

  private func comparisons(
    on set: TestSet, planned: [PlannedComparison], inTime: [PlannedComparison], areDefaults: Bool
  ) -> [ArmComparison] {
    let rows = pairs(among: set.arms).map {
      PlannedComparison(experiment: name, metric: set.metric, reference: $0.reference.name, arm: $0.arm.name)
    }
    let others = planned.compactMap { original -> PlannedComparison? in
      let metric = original.metric
      guard set.name != nil else { return metric.scope.contains(.external) && testSets.count > 1 ? nil : original }
      // An arm may gain sensitivity at another hospital only by losing specificity, so that all are compared there too.
      guard Quantity.predictionQuantities.contains(metric.quantity) else { return nil }
      var external = original
      external.metric = Metric(metric.quantity, scope: metric.scope.union(.external))
      return external
    }
    return (rows + others).uniqued().compactMap { item in
      guard let arm = set.arms[named: item.arm], let reference = set.arms[named: item.reference] else { return nil }
      let isRowOfPlannedPair =
        item.metric == set.metric && inTime.contains { $0.arm == item.arm && $0.reference == item.reference }
      let role: ArmComparison.Role =
        if planned.contains(item), !inTime.contains(item) {
          .exploratory
        } else {
          isRowOfPlannedPair || (!areDefaults && inTime.contains(item)) ? .primary : .secondary
        }
      return ArmComparison([(arm, reference)], by: item.metric, experiment: name, role: role)
    }
  }

  /// Returns the comparison of each arm with its reference by the metric of a test set, in the order of the arms.
  package func verdicts(on set: TestSet) -> [ArmComparison] {
    Array(comparisons.filter { $0.testSet == set.name }.prefix(arms.count - 1))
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
