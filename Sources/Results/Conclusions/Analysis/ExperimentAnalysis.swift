import Attribution
import Datasets
import Documents
import Evaluation
import Images
import Statistics
import Studies
import TrialResults

/// The analysis of an experiment, or of one label of a multi-label experiment: its arms, the shortcuts that they rely
/// on, their comparisons, and the chosen model.
package struct ExperimentAnalysis: Sendable {
  package let leaderboard: Leaderboard

  /// The arms, of which there is at least one.
  package let arms: [ArmAnalysis]

  /// The names of the arms, sorted by validation score, the best first. The order is the same for all labels.
  let ranked: [String]

  /// The metrics that the report shows, restricted to those for which at least one arm has a value.
  package let metrics: [Metric]

  /// The arms against which the other arms are compared. There is usually one. If the study file expands the reference
  /// into several arms by a list of values, they are sorted by validation score, the best first.
  private let references: [ArmAnalysis]

  /// The analyses of the metadata columns, and the region that is a shortcut. Neither exists while trials are pending.
  package private(set) var columns: [ColumnAnalysis] = []
  package private(set) var shortcut: Shortcut?

  /// The cues, and their ranking for each arm with a model, by its name. Both are empty while trials are pending.
  package private(set) var cues: [Cue] = []
  package private(set) var reliances: [String: [Reliance]] = [:]

  /// The metrics that measure resistance to a shortcut which the reference relies on, or which the user has marked.
  private(set) var shortcutMetrics: [Metric] = []

  /// The names of the columns that merely restate the labels, and are therefore not tested as shortcuts. Such a column
  /// is constant within each class or, in a multi-label dataset, identifies the positive images of most labels; see
  /// `ScreenedColumn.marks(classIndex:)`.
  package private(set) var labelCopies: [String] = []

  /// The study's own test images, followed by the external test sets, the oldest first.
  package private(set) var testSets: [TestSet] = []

  /// The comparisons on all test sets. For each test set, the list first compares each arm with its reference by
  /// `TestSet.metric`, and then has the other planned comparisons.
  package internal(set) var comparisons: [ArmComparison] = []

  /// The comparisons that can replace the arm which the verdicts favor; see `ModelChoice`.
  package private(set) var challenges: [ArmComparison] = []

  /// The comparisons on external test sets that the chosen arm has lost.
  private(set) var defeats: [ArmComparison] = []

  /// The chosen model; `nil` if no arm has a model.
  package private(set) var choice: ModelChoice?

  init(
    _ leaderboard: Leaderboard, arms unscored: [ArmAnalysis], ranked: [String], study: Study,
    planned: [PlannedComparison], isFinished: Bool
  ) {
    self.leaderboard = leaderboard
    let stated = study.comparisons.isEmpty ? [] : planned.map(\.metric)
    arms = Self.scoring(Self.selecting(unscored, ranked: ranked, in: study), stated: stated, in: leaderboard.experiment)
    self.ranked = ranked
    metrics = Self.reportedMetrics(leaderboard.experiment, planned).filter(arms.haveValues)
    references = Self.references(among: arms, in: planned, ranked: ranked)
    // The reference alone decides what the verdicts are about, since the choice of an arm follows from them.
    if isFinished {
      testCues(in: study)
      shortcut = Shortcut(of: [mainReference], in: name)
    }
    let group = screening.columns.first { $0.name == screening.group && $0.isNamed }?.name
    // Earlier versions asked only for significance, and stored studies keep their choice.
    let isStored = source.customDataset?.settings.predatesVersion6 == true
    let followsGroup = reliances[mainReference.name, default: []].contains {
      $0.cue.name == group && (isStored ? $0.real?.p ?? 1 < significanceLevel : $0.isFollowed)
    }
    let isMarked = source.customDataset == nil || source.format.masksMarkIrrelevantRegion
    shortcutMetrics =
      settings.metricsOfIgnored(in: arms)
      + [followsGroup ? Metric(.worstGroupAccuracy) : nil, shortcut?.metric, isMarked ? .robustAccuracy : nil]
      .compactMap(\.self).filter(arms.haveValues)
    testSets = makeTestSets(named: stated)
    comparisons = testSets.flatMap { comparisons(on: $0, planned: planned, areDefaults: study.comparisons.isEmpty) }
  }

  /// Chooses the model, and tests it for shortcuts.
  /// - Precondition: the `comparisons` are decided.
  mutating func chooseModel(in study: Study, isFinished: Bool) {
    let margin = study.equivalenceMargin
    let candidates = candidates(margin: margin)
    guard let favorite = favoredArm(among: candidates) else { return }
    if isFinished { challenges = challenges(to: favorite, margin: margin) }
    choice = ModelChoice(in: self, favorite: favorite, among: candidates)
    defeats = externalDefeats(margin: margin)
    if isFinished { shortcut = Shortcut(of: [mainReference, chosenArm].uniqued(by: \.name), in: name) }
  }

  package var settings: Experiment { leaderboard.experiment }
  package var name: String { settings.name }
  package var source: ImageSource { settings.source }
  package var dataset: DatasetRecord? { mainReference.table.datasets.first { $0.experiment == name } }

  /// The stored screening of the metadata columns, without any column whose counts do not match the number of classes.
  package var screening: ColumnScreening {
    var screening = dataset?.screening ?? ColumnScreening()
    screening.columns.removeAll { !$0.isValid(classCount: source.format.classes.count) }
    return screening
  }

  package var concepts: ConceptRecord? { dataset?.found.concepts }

  package func hasValues(_ metric: Metric) -> Bool { arms.haveValues(of: metric) }

  private mutating func testCues(in study: Study) {
    let labels = study.experiments.filter { $0.baseName == settings.baseName }.map(\.name)
    let ofLabels = mainReference.table.datasets.filter { labels.contains($0.experiment) }.flatMap(
      \.screening.columns)
    let marking = ofLabels.filter { $0.marks(classIndex: source.format.positiveClass) }.map(\.name)
    labelCopies = (screening.columns + ofLabels).filter { column in
      let repeatsLabels = labels.count > 1 && 2 * marking.count { $0 == column.name } > labels.count
      return (repeatsLabels || (!column.variesWithinClass && screening.columns.contains(column)))
        && ![.property, .site].contains(column.kind)
        && column.name != screening.group
    }.map(\.name).uniqued().sorted()
    columns = ColumnAnalysis.all(of: screening.columns.filter { !labelCopies.contains($0.name) }, arms: arms)
    cues = (dataset?.cues(hasEdits: settings.findsConcepts) ?? []).filter {
      !($0.kind == .column ? labelCopies : source.customDataset?.settings.dismissedColumns ?? []).contains($0.name)
    }
    for arm in arms where !cues.isEmpty && !arm.included.isEmpty {
      reliances[arm.name] = [Reliance](
        on: cues, folds: testsByFold(of: arm),
        validationAccuracy: source.foldCount == nil ? arm.validationAccuracy() : nil,
        labelCount: source.labelCount)
    }
  }

  private func testsByFold(of arm: ArmAnalysis) -> [[ModelTest]] {
    let byFold = Dictionary(grouping: arm.included) { $0.trial.fold ?? 0 }
    return (0..<(source.foldCount ?? 1)).map { byFold[$0, default: []].compactMap { arm.tested($0) } }
  }

  /// The names of the image properties that predict the class with almost no exceptions, unless they are followed. The
  /// list is empty if a region or a column is followed, which is the more informative finding.
  package var confoundedProperties: [String] {
    guard shortcut == nil, followedCues.allSatisfy({ $0.change != nil }) else { return [] }
    return columns.map(\.column).filter { $0.kind == .property && $0.isNamed && !$0.isContradicted }.map(\.name)
      .filter { !followedCues.map(\.name).contains($0) }
  }

  // MARK: The choice of the model

  /// Returns the arms with `isSelected` and `isNamed` set.
  private static func selecting(_ arms: [ArmAnalysis], ranked: [String], in study: Study) -> [ArmAnalysis] {
    let selected = ranked.compactMap { arms[named: $0] }.uniqued(by: \.settings.baseName)
    let named = study.comparisons.map(\.arm) + study.published.map(\.treatment.arm)
    return arms.map { original in
      var arm = original
      arm.isSelected = selected[named: arm.name] != nil
      arm.isNamed = named.contains(arm.name)
      return arm
    }
  }

  /// Returns the arms with their `scoreMetrics` set. The worst case of the score is the lowest of the worst-group
  /// accuracy, the robust and the swap accuracy, and those of what is ignored by name, as far as any arm has them. An
  /// arm that lacks a metric which another arm has gets no score, since ignoring the missing metric would favor that
  /// arm.
  /// - Parameter stated: the metrics in the field `comparisons`.
  private static func scoring(_ arms: [ArmAnalysis], stated: [Metric], in experiment: Experiment) -> [ArmAnalysis] {
    let source = experiment.source
    let others =
      source.customDataset == nil ? source.misleadingVariants.map(Quantity.accuracy(on:)) : [.worstGroupAccuracy]
    let worstCases =
      ([.robustAccuracy, .swapAccuracy] + others).map { Metric($0) }.filter(arms.haveValues)
      + experiment.metricsOfIgnored(in: arms)
    let set = TestSet(arms)
    // A lack of masks does not harm the swap test, which finds the missing ones. Wrong masks do.
    let lacksEvidence = arms.flatMap(\.records).compactMap(\.result?.test?.failedMaskCheck).contains {
      source.customDataset != nil && ($0 != .fewMasks || !worstCases.contains(.swapAccuracy))
    }
    let doubtful = lacksEvidence && experiment.evaluation.metric == .score
    let undecidable = [set.overall, set.accuracy, Metric(.selectionScore), .swapAccuracy].filter {
      !stated.contains($0)
    }
    return arms.map { unscored in
      var arm = unscored
      arm.scoreMetrics = (set.accuracy, worstCases)
      arm.undecidableMetrics = doubtful ? undecidable : []
      return arm
    }
  }

  /// The metrics whose minimum enters the score as its worst-case term.
  package var worstCaseMetrics: [Metric] { mainReference.scoreMetrics.worstCases }

  /// The test metric that corresponds to the experiment's `SelectionMetric`. It is computed on the study's own test
  /// images.
  package var selectionMetric: Metric {
    let accuracy = mainReference.scoreMetrics.accuracy
    let quantity = settings.evaluation.metric.quantity
    if quantity == .balancedAccuracy || (quantity == .selectionScore && worstCaseMetrics.isEmpty) { return accuracy }
    return Metric(quantity, scope: Quantity.predictionQuantities.contains(quantity) ? accuracy.scope : [])
  }

  /// The arm of the chosen model, or the `mainReference` if no arm has a model.
  package var chosenArm: ArmAnalysis { choice.flatMap { arms[named: $0.arm] } ?? mainReference }

  /// The results of the chosen arm, one element per test set.
  package var chosenResults: [ArmAnalysis] { testSets.compactMap { $0.arms[named: chosenArm.name] } }

  /// Returns the number of hypothesis tests that the given arms count as in a correction for multiple comparisons. An
  /// arm counts as 1, and so does a whole list of values. In a cross-validation, every configuration counts, since the
  /// validation images that select among them are also the test images.
  func testCount(of arms: [ArmAnalysis]) -> Int {
    guard source.foldCount != nil, arms.first?.testSet == nil else { return Set(arms.map(\.settings.baseName)).count }
    return arms.reduce(0) { $0 + ($1.isOptimistic ? leaderboard.ranking.triedCounts[$1.name, default: 1] : 1) }
  }

  /// Returns whether an arm is significantly better than guessing on a test set, with Bonferroni's correction for all
  /// arms and configurations that were tested.
  package func isAboveChance(_ arm: String, on set: TestSet) -> Bool {
    set.arms[named: arm]?.scores(of: set.overall).isAboveChance(set.chance ?? 0, testCount: testCount(of: set.arms))
      == true
  }

  /// Returns whether an arm beats guessing on the study's own test set, and `set` does not rule out as good a result.
  package func mayHoldUp(_ arm: String, on set: TestSet) -> Bool {
    let own = testSets[0]
    guard isAboveChance(arm, on: own), let before = own.arms[named: arm]?.mean(of: own.overall) else { return false }
    return set.arms[named: arm]?.scores(of: set.overall).mean()?.interval?.upper ?? 1 >= before
  }

  /// Returns the total number of configurations tried by an arm and by the other arms that were expanded from the same
  /// list of values.
  func searchedCount(with arm: Arm) -> Int {
    let listed = arms.filter { $0.settings.baseName == arms[named: arm.name]?.settings.baseName }
    return listed.reduce(0) { $0 + leaderboard.ranking.triedCounts[$1.name, default: 0] }
  }

  // MARK: Comparisons

  /// The first of the `references`. The report presents its shortcuts and results as the outcome without a mitigation.
  package var mainReference: ArmAnalysis { references[0] }

  private static func references(among arms: [ArmAnalysis], in planned: [PlannedComparison], ranked: [String])
    -> [ArmAnalysis]
  {
    let first = arms.first { $0.name == planned.first?.reference } ?? arms[0]
    let listed = arms.filter { $0.settings.baseName == first.settings.baseName }
    // If the arms that were expanded from one list are compared only with each other, the reference is the arm that the
    // study file names, and not the best arm of the list.
    let ofOtherArms = planned.filter { listed[named: $0.arm] == nil }.map(\.reference)
    guard ofOtherArms.contains(first.name) else { return [first] }
    return (ranked + [first.name]).uniqued().filter(ofOtherArms.contains).compactMap { listed[named: $0] }
  }

  /// Returns the reference against which an arm is compared; `nil` if the arm is the `mainReference`. For a value that
  /// validation has not selected, this is the best reference with the same value, if the references list that setting.
  package func reference(for arm: ArmAnalysis) -> ArmAnalysis? {
    guard arm.name != mainReference.name else { return nil }
    guard !arm.isSelected else { return mainReference }
    return references.first { $0.name != arm.name && $0.settings.hasSameGridValues(as: arm.settings) } ?? mainReference
  }

  /// Pairs each of the given arms, except the `mainReference`, with its reference. The references are looked up in the
  /// same array, so that both arms of a pair are on the same test set.
  package func pairs(among arms: [ArmAnalysis]) -> [ArmComparison.Pair] {
    arms.compactMap { arm in reference(for: arm).flatMap { arms[named: $0.name] }.map { (arm, $0) } }
  }

  /// Returns the study's own test set and the external test sets, each with the metric that its verdicts are about.
  ///
  /// That metric is the first one that the study file names, or else the first of the `shortcutMetrics`. Multi-label
  /// experiments do not use these, since each label may have different shortcuts.
  private func makeTestSets(named: [Metric]) -> [TestSet] {
    let named = named + (settings.evaluation.metric == .score ? [] : [selectionMetric])
    // An arm that is trained on pairs passes their edit by construction.
    let trainedOn = [Metric(.pasted), Metric(.framingAccuracy)]
    let preferred =
      named.filter { !$0.scope.contains(.external) }
      + (arms.count > 1 && source.labelCount == 1 ? shortcutMetrics.filter { !trainedOn.contains($0) } : [])
    let ofPredictions = named.prefix(1).filter { Quantity.predictionQuantities.contains($0.quantity) }
    let external =
      named.filter { $0.scope.contains(.external) }
      + ofPredictions.map { Metric($0.quantity, scope: $0.scope.union(.external)) }
    let others = mainReference.table.externalTests(of: name).map { TestSet(arms(on: $0), preferred: external) }
    return [TestSet(arms, preferred: preferred)] + others.filter { $0.arms.haveValues(of: $0.metric) }
  }

  private func comparisons(on set: TestSet, planned: [PlannedComparison], areDefaults: Bool) -> [ArmComparison] {
    let rows = pairs(among: set.arms).map {
      PlannedComparison(experiment: name, metric: set.metric, reference: $0.reference.name, arm: $0.arm.name)
    }
    let others = planned.compactMap { original -> PlannedComparison? in
      let metric = original.metric
      guard set.name != nil else { return metric.scope.contains(.external) && testSets.count > 1 ? nil : original }
      // Every planned comparison of predictions is repeated on external test sets, because an arm may gain sensitivity
      // at another hospital only by losing specificity.
      guard Quantity.predictionQuantities.contains(metric.quantity) else { return nil }
      var external = original
      external.metric = Metric(metric.quantity, scope: metric.scope.union(.external))
      return external
    }
    return (rows + others).uniqued().compactMap { item in
      guard let arm = set.arms[named: item.arm], let reference = set.arms[named: item.reference] else { return nil }
      let isRowOfPlannedPair =
        item.metric == set.metric && planned.contains { $0.arm == item.arm && $0.reference == item.reference }
      let isPrimary = isRowOfPlannedPair || (!areDefaults && planned.contains(item))
      return ArmComparison(
        [(arm, reference)], by: item.metric, experiment: name, role: isPrimary ? .primary : .secondary)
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
        default: !metric.quantity.needsHeatmap && !Quantity.minima.contains(metric.quantity)
        }
      return experiment.evaluates(metric) && (isReportedByDefault || planned.contains { $0.metric == metric })
    }
  }

  /// Returns copies of the arms whose external metrics refer to the given test set alone, instead of being means over
  /// all external test sets.
  package func arms(on test: ExternalTest) -> [ArmAnalysis] {
    arms.map { arm in
      var copy = ArmAnalysis(
        arm.settings, legend: arm.legend, in: settings, records: arm.records,
        table: arm.table.only(test), testSet: test.name, winner: arm.winner)
      copy.isSelected = arm.isSelected
      copy.isNamed = arm.isNamed
      return copy
    }
  }

  /// Returns the models of an arm that `heatsweep predict` averages into an ensemble.
  package func members(of arm: ArmAnalysis) -> [TrialRecord] {
    leaderboard.ranking.best { $0.armName == arm.name }.map(leaderboard.ensemble) ?? []
  }
}

extension [ArmAnalysis] {
  package subscript(named name: String) -> ArmAnalysis? { first { $0.name == name } }

  package func obstacle(to metric: Metric) -> Edit.Obstacle? { lazy.compactMap { $0.obstacle(to: metric) }.first }

  func haveValues(of metric: Metric) -> Bool {
    contains { !$0.values(of: metric).isEmpty }
  }
}
