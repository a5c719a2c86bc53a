import Conclusions
import Datasets
import Documents
import Evaluation
import Statistics
import Studies
import TrialResults

/// The rules for the warnings about one experiment.
struct ExperimentWarnings {
  let experiment: ExperimentAnalysis

  private var source: ImageSource { experiment.source }
  private var arms: [ArmAnalysis] { experiment.arms }
  private var chosenArm: ArmAnalysis { experiment.chosenArm }
  private var testSets: [TestSet] { experiment.testSets }

  /// Returns the warnings about this experiment.
  /// - Parameter shown: the test set whose verdicts are already on the first screen, or `nil` if the first screen is
  ///   about another experiment.
  func all(besides shown: TestSet?, isFinished: Bool) -> [Warning] {
    let ofResults = isFinished ? harms(besides: shown) + optimism + omissions + untestedShortcuts + heatmapWarnings : []
    return setupWarnings + datasetWarnings + ofResults + mixedConditions
  }

  private var setupWarnings: [Warning] {
    var texts: [String] = []
    let all = experiment.settings.namedAlternatives
    if let (arm, settings) = all.first(where: { experiment.settings.freezesRandomWeights($0.settings) }) {
      texts.append(
        "The frozen layers of \(arm.baseName.inQuotes) have random weights. Set \(settings.randomWeightsAdvice).")
    }
    if let name = source.stampedClass {
      texts.append("Do not use these models on real images: a letter was stamped on the images of \(name.inQuotes).")
    }
    if source.preprocessing.needsMasks {
      texts.append(
        "These results hold only for images that come with masks, since every image was cropped around its mask.")
    }
    for arm in arms {
      guard let dice = arm.included.mean(of: { $0.result?.regionOverlap?.dice }), dice < RegionOverlap.minUsefulDice
      else { continue }
      texts.append(
        """
        \(arm.quotedName) has not learned to find the regions of the masks: its Dice coefficient is \
        \(NumberText.percent(dice)). If the regions are small, raise `size` in `data`.
        """)
    }
    return (experiment.dataset?.setupWarnings ?? []).map { Warning($0.kind ?? .setup, $0.problem, details: $0.details) }
      + texts.map { Warning(.setup, $0) }
  }

  private var datasetWarnings: [Warning] {
    // If a cue is already reported as followed or as a confounder, the weaker warning that it could be a shortcut is
    // dropped.
    let found = experiment.followedCues.map(\.name) + experiment.confoundedProperties
    let own = (experiment.dataset?.warnings ?? []).filter {
      $0.canOverturnConclusion && !found.contains($0.column ?? "")
    }
    let external = experiment.mainReference.table.external.flatMap { test in
      test.warnings.filter { $0.topic != .absentImages }.map {
        Warning($0.kind ?? .dataset, "Test set \(test.name.inQuotes): \($0.problem)", details: $0.details)
      }
    }
    return external
      + own.map { warning in
        let kind = warning.kind ?? .dataset
        guard let bias = warning.testSetBias else { return Warning(kind, warning.problem, details: warning.details) }
        let text = "Accuracy on other images may be far lower than on the study's own test images: \(bias)."
        return Warning(kind, text, details: warning.text)
      }
  }

  private func harms(besides shown: TestSet?) -> [Warning] {
    // In a demo, the shortcut may mislead in the test images on purpose.
    let missed = testSets.reversed().filter { source.countsPatients(in: $0.accuracy) }.compactMap { set -> String? in
      guard let arm = set.arms[named: chosenArm.name], !arm.missedClasses.isEmpty else { return nil }
      return
        """
        \(arm.quotedName) \
        \(arm.missedClasses.clause(place: "in the \(arm.testSetTitle)", className: source.className)).
        """
    }
    let inTable = (shown.map(experiment.verdicts) ?? []).filter { $0.verdict == .worse }.map(\.arm.name)
    let worse = experiment.comparisons.filter {
      $0.verdict == .worse && $0.metric.method == nil && !inTable.contains($0.arm.name)
    }
    .map {
      """
      \($0.arm.quotedName) is worse than \($0.reference.quotedName) in \(phrase($0.metric, on: $0.testSet)): \
      \($0.differenceText.text).
      """
    }
    let learned = arms.filter {
      ($0.isSelected || $0.name == chosenArm.name) && experiment.isAboveChance($0.name, on: testSets[0])
    }
    let guessing = learned.prefix(learned[named: chosenArm.name] == nil ? 1 : 0).map {
      "predict uses \(chosenArm.quotedName), which is not shown to be better than chance, unlike \($0.quotedName)."
    }
    let drops = GeneralizationGap.all(in: experiment).filter(\.drop.isUndecided).compactMap { gap in
      gap.testSet.map { name in
        let metric = gap.metric.onAnyTestSet.phrase(in: source)
        return "\(chosenArm.quotedName) may be far worse on \(name.inQuotes): its \(metric) falls \(gap.drop.text)."
      }
    }
    return (guessing + missed + drops + worse).map { Warning(.harm, $0) }
  }

  /// Returns a phrase with the metric's name as the result table shows it, followed by the test set if there are
  /// several.
  /// - Parameter testSet: the name of an external test set; `nil` for the study's own test images.
  private func phrase(_ metric: Metric, on testSet: String?) -> String {
    let place = testSet?.inQuotes ?? "the study’s own test images"
    return metric.onAnyTestSet.phrase(in: source) + (testSets.count > 1 ? " on \(place)" : "")
  }

  private var optimism: [Warning] {
    guard experiment.choice?.isOptimistic == true, testSets.count == 1 else { return [] }
    let text = """
      The winner’s result is optimistic, since the winner was chosen and tested on the same images. A second study \
      on these images would also be optimistic.
      """
    return [Warning(.optimistic, text)]
  }

  private var omissions: [Warning] {
    var texts: [String] = []
    let metric = testSets[0].overall
    let folds = Set(
      zip(chosenArm.included, chosenArm.valuesByModel(of: metric)).filter { $1 != nil }.map(\.0.trial.fold))
    if let total = source.foldCount, (1..<total).contains(folds.count) {
      let others = PooledPredictions(
        chosenArm.included.filter { !folds.contains($0.trial.fold) }, in: chosenArm.table)
      let images = Array(others.classes.indices)
      let reason =
        images.isEmpty
        ? "where the chosen arm has no model"
        : "where it is undefined. The accuracy there is \(NumberText.percent(others.accuracy(on: images)))"
      let unit = source.customDataset?.settings.folds == .sites ? "sites" : "folds"
      texts.append("The \(phrase(metric, on: nil)) leaves out \(total - folds.count) of \(total) \(unit), \(reason).")
    }
    for name in testSets.filter({ $0.chance == nil }).compactMap(\.name) {
      texts.append("\(name.inQuotes) has a single class, so that a model which always predicts it gets all right.")
    }
    let planned = experiment.comparisons.filter { $0.role == .primary && !$0.metric.scope.contains(.external) }
    for metric in planned.map(\.metric).uniqued() where experiment.choice != nil && !experiment.hasValues(metric) {
      texts.append("The arms cannot be compared in \(metric.phrase(in: source)), since no model has a value.")
    }
    for arm in arms {
      let counts = TrialCounts(arm.representatives)
      guard counts.excluded * 10 > counts.planned else { continue }
      let trials = "\(counts.excluded) of \(counts.planned) trials of \(arm.quotedName)"
      texts.append("The results leave out \(trials) (\(counts.exclusionSummary)).")
    }
    for test in experiment.mainReference.table.externalTests(of: experiment.name) {
      let count = arms.flatMap(\.included).count { !test.hasResults(of: $0.trial) }
      if count > 0 {
        texts.append("The results on \(test.name.inQuotes) lack \(count.counted("model")). Run `heatsweep test` again.")
      }
    }
    if source.customDataset != nil,
      experiment.verdicts(on: testSets[0]).compactMap(\.test).contains(where: { $0.patientVariance == nil })
    {
      texts.append(
        "The intervals leave out the uncertainty from the test set, since the results of single images are unknown.")
    }
    return texts.map { Warning(.incomplete, $0) }
  }

  private var untestedShortcuts: [Warning] {
    var texts: [String] = []
    // A model that guesses has found no evidence anywhere.
    for arm in [experiment.mainReference, chosenArm].uniqued(by: \.name)
    where RegionTest(of: arm)?.isFromSpreadEvidence == true && experiment.isAboveChance(arm.name, on: testSets[0]) {
      texts.append(BorderText.spreadEvidence(usedBy: arm.quotedName))
    }
    if let reliance = RegionTest(of: chosenArm), !reliance.isFromSpreadEvidence, reliance.drop.isUndecided {
      texts.append(
        """
        \(chosenArm.quotedName) may rely on \(reliance.region(in: source)). \
        \(reliance.evidence(about: "it", in: source))
        """
      )
    }
    for reliance in experiment.reliances[chosenArm.name] ?? [] where reliance.cue.kind == .column {
      guard let test = reliance.real, test.p < significanceLevel, test.fraction.value <= -Reliance.minFraction else {
        continue
      }
      let subject = "The predictions of \(chosenArm.quotedName) depend on \(reliance.cue.name.inQuotes)"
      texts.append("\(subject), against its association with the class.")
    }
    let uncontradicted = experiment.columns.map(\.column).filter {
      $0.kind != .property && $0.isNamed && !$0.isContradicted
    }
    let untestable = [
      ("These columns repeat the labels, and so cannot be tested as shortcuts", experiment.labelCopies),
      (
        "Reliance on these columns cannot be tested, since too few patients break their association with the class",
        uncontradicted.map(\.name).filter { !experiment.followedCues.map(\.name).contains($0) }
      ),
    ]
    texts += untestable.filter { !$1.isEmpty }.map { "\($0): \($1.map(\.inQuotes).shortList(maxCount: 4))." }
    let lacksTest =
      RegionTest(of: chosenArm) == nil && experiment.settings.scoreIncludesRobustness && experiment.choice != nil
    if let reason = arms.obstacle(to: .robustAccuracy) ?? (lacksTest ? .noRegions : nil) {
      let state = experiment.hasValues(.robustAccuracy) ? "may be lower than the measured value" : "is unknown"
      texts.append("The robust accuracy \(state): \(reason.text).")
    }
    return texts.map { Warning(.untested, $0) }
  }

  private var heatmapWarnings: [Warning] {
    guard let method = testSets[0].metric.method else { return [] }
    let empty = arms.filter { $0.emptyMapFraction(method) ?? 0 > ArmAnalysis.maxEmptyMapFraction }.map {
      """
      \(NumberText.percent($0.emptyMapFraction(method))) of the heatmaps of \($0.quotedName) are empty, and count as \
      0.
      """
    }
    return (empty + [arms.poolingNote].compactMap(\.self)).map { Warning(.heatmaps, $0) }
  }

  private var mixedConditions: [Warning] {
    let records = arms.flatMap(\.records)
    let replicates = Dictionary(grouping: records, by: \.trial.replicate).values.map { $0.compactMap(\.result) }
    // For each condition, the values that it has within each set of models that are compared with each other.
    let conditions: KeyValuePairs<String, [[String]]> = [
      "training versions of heatsweep": [replicates.joined().map { "\($0.trainingVersion)" }],
      "builds of heatsweep": replicates.map { $0.compactMap(\.machine?.build) },
      "precisions in training": replicates.map {
        $0.compactMap(\.precision).flatMap { $0 == .both ? [.float32, .mixed] : [$0] }.map(\.rawValue)
      },
      "kinds of processors": replicates.map {
        $0.compactMap(\.machine).map { $0.gpu == nil ? $0.instructionSet : "GPU" }
      },
    ]
    return conditions.compactMap { name, sets in
      let values = Set(sets.filter { Set($0).count > 1 }.joined()).sorted()
      let text =
        "Models that are compared had different \(name) (\(values.list("and"))), which may explain their differences."
      return values.isEmpty
        ? nil
        : Warning(
          .mixed, text,
          details: "To rule that out, run the study again under equal conditions, with another `--output`.")
    }
  }
}

extension DatasetWarning {
  /// The kind that the topic demands, if any.
  fileprivate var kind: Warning.Kind? {
    switch topic {
    case .leak: .leak
    case .unstatedPatients: .patients
    case .misreading, .absentImages, nil: nil
    }
  }
}
