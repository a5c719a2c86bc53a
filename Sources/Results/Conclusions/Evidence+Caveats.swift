import Documents
import Images
import PixelProcessing
import Studies
import TrialResults

/// The rules by which caveats are found.
extension Evidence {
  /// Returns the caveats, the most important first.
  package func caveats(for mainResult: MainResult) -> [Caveat] {
    let source = experiment.source
    let lists: [[Caveat?]] = [
      dataset?.weightWarnings.map(Caveat.initialWeights) ?? [],
      [mixedTrainingVersions, frozenRandomLayers],
      [source.stampedClass.map(Caveat.plantedLetter), source.preprocessing.needsMasks ? .needsMasks : nil],
      [fallFromValidation, inseparableProperties(mainResult), optimism, undefinedFolds],
      [worseThanGuessing(despite: mainResult), missingFolds], omissions, harms(besides: mainResult),
      [untestedModels, verdict.rows.contains(where: \.comparison.isExploratory) ? .exploratory : nil],
      externalLosses(of: chosenArm), missedClasses,
      [verdict.rows.contains { $0.comparison.pooled?.patientCount == 0 } ? .unknownPatients : nil],
      [swapCaveat, unprovenAdjustment], datasetWarnings,
      [experiment.settings.evaluation.skipsRobustness ? nil : reliance(besides: mainResult)],
      verdict.metric.method == nil ? [] : [pooledHeatmaps, emptyMaps], [mixedDevices, betterModelsExcluded],
      // The instruction set does not affect a model that a GPU has trained.
      [mixedPairs { $0.gpu == nil ? $0.instructionSet : nil }.map(Caveat.mixedInstructionSets)],
      [mixedTrainingVersions == nil ? mixedPairs { $0.build }.map(Caveat.mixedBuilds) : nil],
      // This one comes last, since the results of the chosen model are valid in spite of it.
      [mixedObjectives],
    ]
    return lists.joined().compactMap(\.self)
  }

  /// Returns those of the caveats that matter more than the main result, and so come before it: initial weights that
  /// spoil the results, and a model that fails.
  func leadingCaveats(among caveats: [Caveat], before mainResult: MainResult) -> [Caveat] {
    guard isFinished, choice != nil else { return [] }
    let weights = caveats.first { if case .initialWeights = $0 { true } else { false } }
    let loss = caveats.first { if case .externalLoss = $0 { true } else { false } }
    let missed = caveats.first { if case .missedClasses = $0 { true } else { false } }
    // A model that guesses misses classes as a matter of course.
    let namesClasses = !mainResult.isGuessing || verdict.isExternal
    return [weights, loss, fallFromValidation, inseparableProperties(mainResult), namesClasses ? missed : nil]
      .compactMap(\.self)
  }

  /// Returns the caveats that keep the main result from reading like an all-clear. Unless the reliance of the models
  /// was measured, these include a shortcut that the data permit, and a background that was not tested.
  func qualifications(among caveats: [Caveat], after mainResult: MainResult) -> [Caveat] {
    guard isFinished, choice != nil else { return [] }
    var all = [optimism, undefinedFolds]
    if swapTests.isEmpty, !experiment.hasValues(.robustAccuracy), shortcuts.isEmpty {
      all += [
        inseparableProperties(mainResult) == nil ? caveats.first(where: \.isAboutProperty) : nil,
        caveats.first { $0 == untestedBackground } ?? skippedSwapTest(mainResult),
      ]
    }
    return all.compactMap(\.self)
  }

  /// A shortcut that was found, or a failure on the test images, says more.
  private func inseparableProperties(_ mainResult: MainResult) -> Caveat? {
    guard !verdict.isExternal, !mainResult.isGuessing, shortcuts.isEmpty, fallFromValidation == nil else { return nil }
    let untestable = columns.filter { $0.effects.isEmpty || !$0.column.isContradicted }.map(\.column)
    let names = untestable.filter { $0.kind == .property && $0.isNamed }.map(\.name)
    return names.isEmpty ? nil : .inseparableProperties(names: names)
  }

  private var fallFromValidation: Caveat? {
    accuracies.flatMap { $0.hasFallen ? .fallFromValidation(accuracies: $0) : nil }
  }

  private var frozenRandomLayers: Caveat? {
    let arms = experiment.settings.alternatives.filter(experiment.settings.freezesRandomWeights).map(\.baseName)
    return arms.isEmpty ? nil : .frozenRandomLayers(arms: arms.uniqued())
  }

  private var optimism: Caveat? {
    isFinished && choice?.isOptimistic == true && !verdict.isExternal ? .optimistic : nil
  }

  private var undefinedFolds: Caveat? {
    let metric = verdict.metric
    guard !verdict.isExternal, !chosenArm.values(of: metric).isEmpty else { return nil }
    let defined = Set(chosenArm.included.filter { metric.value(of: $0) != nil }.map(\.trial.fold))
    let others = chosenArm.included.filter { !defined.contains($0.trial.fold) }
    let pooled = PooledPredictions(others, in: testSets)
    guard !pooled.classes.isEmpty else { return nil }
    return .undefinedFolds(
      metric: metric, count: Set(others.map(\.trial.fold)).count, imageCount: pooled.classes.count,
      accuracy: pooled.accuracy(on: Array(pooled.classes.indices)))
  }

  /// Returns the caveat that the swap test has not even been tried, if photographs end with the advice to change
  /// nothing.
  private func skippedSwapTest(_ mainResult: MainResult) -> Caveat? {
    let source = experiment.source
    let hasBackground = source.subject == .photographs || experiment.settings.resolvedEvaluation.swapTest != .never
    guard case .noImprovement = mainResult, source.customDataset != nil, hasBackground, swapObstacle == nil,
      !verdict.isExternal, !experiment.settings.isSearch
    else { return nil }
    return .untestedBackground(obstacle: .notRun)
  }

  /// The property of the study's own images that reveals a class; `nil` if the checks have found none.
  package var revealingProperty: PropertyAccuracy? { dataset?.warnings.lazy.compactMap(\.property).first }

  /// Returns the limitations that are caveats in other experiments, but do not affect this main result.
  package func limitations(for mainResult: MainResult) -> [Caveat] {
    let reliance = experiment.settings.evaluation.skipsRobustness ? reliance(besides: mainResult) : nil
    return ([reliance] + (verdict.metric.method == nil ? [pooledHeatmaps, emptyMaps] : [])).compactMap(\.self)
  }

  private var records: [TrialRecord] { experiment.arms.flatMap(\.records) }

  private var testSets: TestSets { experiment.mainReference.testSets }

  private var dataset: DatasetRecord? { testSets.datasets.first { $0.experiment == experiment.name } }

  private func worseThanGuessing(despite mainResult: MainResult) -> Caveat? {
    guard let measure = verdict.chanceLevel?.measure,
      let estimate = verdict.results(of: chosenArm).estimate(of: measure), verdict.isWorseThanGuessing(estimate)
    else { return nil }
    switch mainResult {
    case .worseThanGuessing, .unfinished, .bestConfiguration: return nil
    default: return .worseThanGuessing(arm: chosenArm.name, metric: measure, value: estimate.value)
    }
  }

  private var missingFolds: Caveat? {
    guard isFinished, choice != nil, !verdict.isExternal, let total = experiment.source.foldCount else { return nil }
    let count = Set(experiment.members(of: chosenArm).map(\.trial.fold)).count
    return count < total ? .missingFolds(count: count, total: total) : nil
  }

  private var omissions: [Caveat] {
    testSets.external.flatMap { test in test.warnings.map { .externalImages(testSet: test.name, warning: $0) } }
  }

  private func harms(besides mainResult: MainResult) -> [Caveat] {
    var harms = otherHarms
    // The main result names what a mitigation costs in accuracy.
    if case .higherScore(let won) = mainResult {
      let named = [experiment.source.accuracyMetric, .testAccuracy]
      harms.removeAll {
        $0.arm == won.challenger.arm && $0.reference == won.defaultArm.arm && named.contains($0.metric)
      }
    }
    let keys = harms.map { [$0.reference, $0.metric.name, $0.testSet] }
    return keys.uniqued().map { key in .harm(differences: zip(keys, harms).filter { $0.0 == key }.map(\.1)) }
  }

  private var untestedModels: Caveat? {
    guard isFinished else { return nil }
    let models = experiment.arms.flatMap(\.included)
    for test in testSets.externalTests(of: experiment.name) {
      let count = models.count { !test.hasResults(of: $0.trial) }
      if count > 0 { return .untestedModels(count: count, total: models.count, testSet: test.name) }
    }
    return nil
  }

  /// A caveat for each test set with classes that the chosen arm does not find, the latest external one first.
  private var missedClasses: [Caveat] {
    verdicts.reversed().compactMap { verdict in
      // In demo datasets, the shortcut may mislead in the test images.
      guard verdict.isExternal || experiment.source.customDataset != nil else { return nil }
      let arm = verdict.results(of: chosenArm)
      let classes = arm.missedClasses
      return classes.isEmpty ? nil : .missedClasses(arm: arm.name, testSet: verdict.testSet.name, classes: classes)
    }
  }

  /// Returns a caveat for each external test set on which an arm is far worse, the largest loss first. Its ranking of
  /// the images may carry over although its threshold does not, so that the balanced accuracy counts too.
  func externalLosses(of arm: ArmAnalysis) -> [Caveat] {
    let losses = verdicts.compactMap { verdict -> ExternalLoss? in
      let quantities = [verdict.metric.quantity, .balancedAccuracy].filter(\.higherIsBetter)
      return quantities.lazy.compactMap { ExternalLoss(of: arm, by: $0, from: verdicts[0], to: verdict) }.first
    }
    return losses.sorted { $0.arms[0].size > $1.arms[0].size }.map(Caveat.externalLoss)
  }

  private var swapCaveat: Caveat? {
    guard isFinished, !verdict.isExternal else { return nil }
    guard let (arm, gap) = swapTests.first else { return untestedBackground }
    if decidingTest == .swap { return .swapIsNoEstimate }
    return gap.finding == .undecided ? .possibleReliance(arm: arm.name, gap: gap) : nil
  }

  /// The caveat that the swap test was skipped; `nil` if masks have served instead. It is omitted for images of a
  /// patient's body, unless an arm was trained against the background.
  private var untestedBackground: Caveat? {
    guard let obstacle = swapObstacle, !experiment.hasValues(.robustAccuracy), obstacle != .body || hasMitigation
    else { return nil }
    return .untestedBackground(obstacle: obstacle)
  }

  private var unprovenAdjustment: Caveat? {
    guard decidingTest == nil, !chosenArm.settings.alwaysAdjustsForGroups,
      let followed = columns.first(where: { $0.isFollowed && !$0.adjustments.isEmpty })
    else { return nil }
    return .unprovenAdjustment(column: followed.column.name, arm: followed.adjustments[0].comparison.arm.name)
  }

  /// A problem of the study's own images does not affect a result about an external test set.
  private var datasetWarnings: [Caveat] {
    guard !verdict.isExternal else { return [] }
    return (dataset?.warnings ?? []).filter(\.canOverturnConclusion).map(Caveat.dataset)
  }

  /// Returns whether the chosen arm relies on the irrelevant region, unless the findings say so or settle it.
  private func reliance(besides mainResult: MainResult) -> Caveat? {
    guard !verdict.isExternal, swapTests.isEmpty, let reliance = ShortcutReliance(chosenArm, in: experiment.source),
      shortcuts.first != .region(reliance: reliance)
    else { return nil }
    switch (mainResult, reliance.degree) {
    case (.reliance, _), (.guessing, _), (.worseThanGuessing, _), (.unfinished, _), (_, .notDetected): return nil
    default: return .reliance(reliance: reliance)
    }
  }

  private var pooledHeatmaps: Caveat? {
    let arms = experiment.arms.filter(\.hasModelsThatClassifyRegions).map(\.name)
    return experiment.source.hasMasks && !arms.isEmpty ? .pooledHeatmaps(arms: arms) : nil
  }

  /// The arms with many empty heatmaps, of the methods that are shown, compared or optimized.
  private var emptyMaps: Caveat? {
    guard experiment.source.hasMasks else { return nil }
    let arms = experiment.arms.compactMap { arm -> Caveat.EmptyMaps? in
      let compared = experiment.comparisons.filter { [$0.arm.name, $0.reference.name].contains(arm.name) }
      let mitigations = arm.settings.alternatives.flatMap(\.mitigations)
      let methods = [.hirescam] + mitigations.map(\.optimizedMethod) + compared.map(\.metric.method)
      let all = methods.compactMap(\.self).map {
        Caveat.EmptyMaps(arm: arm.name, method: $0, fraction: arm.emptyMapFraction($0) ?? 0)
      }
      return all.filter { $0.fraction > ArmAnalysis.maxEmptyMapFraction }.max { $0.fraction < $1.fraction }
    }
    return arms.isEmpty ? nil : .emptyMaps(arms: arms)
  }

  private var mixedTrainingVersions: Caveat? {
    let versions = Set(records.compactMap { $0.result?.trainingVersion }).sorted()
    return versions.count > 1 ? .mixedTrainingVersions(versions: versions) : nil
  }

  /// Folds are checked separately, since one of them may have no validation images with masks.
  private var mixedObjectives: Caveat? {
    guard experiment.leaderboard.ranking.metric == .score else { return nil }
    let arms = experiment.arms.filter { arm in
      Dictionary(grouping: arm.records, by: \.trial.fold).values.contains { records in
        Set(records.compactMap(\.epochComparedBySearch).map { $0.robustAccuracy == nil }).count > 1
      }
    }
    return arms.isEmpty ? nil : .mixedObjectives(arms: arms.map(\.name))
  }

  private var mixedDevices: Caveat? {
    let replicates = Dictionary(grouping: records.filter { $0.result?.machine != nil }, by: \.trial.replicate)
    let count = replicates.values.count { Set($0.map { $0.result?.machine?.gpu != nil }).count > 1 }
    return count > 0 ? .mixedDevices(replicateCount: count) : nil
  }

  /// Returns the pairs of compared models whose machines differ in a property; `nil` if there are none.
  /// - Parameter property: returns `nil` if the property does not matter for a machine.
  private func mixedPairs(by property: (MachineInfo) -> String?) -> Caveat.MixedPairs? {
    var seen: Set<Set<String>> = []
    let comparisons = (experiment.comparisons + experiment.unplannedComparisons).filter {
      $0.isMatched && seen.insert([$0.arm.name, $0.reference.name]).inserted
    }
    let pairs = comparisons.flatMap { comparison in
      Dictionary(grouping: comparison.arm.included + comparison.reference.included, by: \.trial.replicate).values
        .filter { $0.count == 2 }
    }
    let values = pairs.map { pair in Set(pair.compactMap { $0.result?.machine.flatMap(property) }) }
    let mixed = values.filter { $0.count > 1 }
    guard !mixed.isEmpty else { return nil }
    return Caveat.MixedPairs(count: mixed.count, total: pairs.count, values: Set(mixed.joined()).sorted())
  }

  private var betterModelsExcluded: Caveat? {
    let done = records.filter { $0.state == .done }
    guard let excluded = done.filter({ !$0.isIncluded }).mean(of: Metric.testAccuracy.value),
      let included = done.filter(\.isIncluded).mean(of: Metric.testAccuracy.value), excluded > included
    else { return nil }
    return .betterModelsExcluded(excludedAccuracy: excluded, includedAccuracy: included)
  }
}

extension TrialRecord {
  /// An epoch that shows by which metric the pruner or the sampler compares the trial; `nil` if neither does.
  ///
  /// For a pruner, this is the first epoch that it compares, since a new evaluation changes the last one.
  fileprivate var epochComparedBySearch: EpochResult? {
    guard isValidated, let result else { return nil }
    if let first = trial.arm.firstPrunableEpoch { return result.epochs.dropFirst(first - 1).first }
    return trial.arm.isAdaptive ? result.selectedEpoch : nil
  }
}
