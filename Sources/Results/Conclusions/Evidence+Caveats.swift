import Documents
import Studies
import TrialResults

/// The rules by which caveats are found.
extension Evidence {
  /// A smaller difference between internal and external results is usual, and may be chance.
  private static let maxExternalLoss = 0.1

  /// Returns the caveats, the most important first.
  package func caveats(for mainResult: MainResult) -> [Caveat] {
    let source = experiment.source
    let lists: [[Caveat?]] = [
      dataset?.leaks.map(Caveat.leak) ?? [],
      [source.stampedClass.map(Caveat.plantedLetter), source.preprocessing.needsMasks ? .needsMasks : nil],
      [choice?.shortfall.map(Caveat.exploratoryChoice), remainingShortfall.map(Caveat.shortfall)],
      [worseThanGuessing(despite: mainResult), missingFolds(for: mainResult)], omissions, harms(besides: mainResult),
      [untestedModels, verdict.rows.contains(where: \.comparison.isExploratory) ? .exploratory : nil],
      [neglectedClasses], externalLosses(of: chosenArm),
      [verdict.rows.contains { $0.comparison.pooled?.patientCount == 0 } ? .unknownPatients : nil],
      [swapCaveat, unprovenAdjustment], datasetWarnings,
      [experiment.settings.evaluation.skipsRobustness ? nil : reliance(besides: mainResult)],
      verdict.metric.method == nil ? [] : [pooledHeatmaps, emptyMaps], [mixedDevices, betterModelsExcluded],
      // The instruction set does not affect a model that a GPU has trained.
      [mixedPairs { $0.gpu == nil ? $0.instructionSet : nil }.map(Caveat.mixedInstructionSets)],
      [mixedPairs { $0.build }.map(Caveat.mixedBuilds)],
    ]
    return lists.joined().compactMap(\.self)
  }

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

  private func missingFolds(for mainResult: MainResult) -> Caveat? {
    guard case .bestConfiguration = mainResult, !verdict.isExternal, let total = experiment.source.foldCount else {
      return nil
    }
    let count = Set(experiment.members(of: chosenArm).map(\.trial.fold)).count
    return count < total ? .missingFolds(count: count, total: total) : nil
  }

  private var omissions: [Caveat] {
    testSets.external.flatMap { test in test.omissions.map { .externalImages(testSet: test.name, warning: $0) } }
  }

  private func harms(besides mainResult: MainResult) -> [Caveat] {
    var harms = otherHarms
    // The main result names what a mitigation costs in accuracy.
    if case .mitigated(let mitigation) = mainResult {
      let named = [experiment.source.accuracyMetric, .testAccuracy]
      harms.removeAll { $0.arm == mitigation.arm && $0.reference == mitigation.reference && named.contains($0.metric) }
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

  private var neglectedClasses: Caveat? {
    let classes = chosenArm.neglectedClasses
    return classes.isEmpty ? nil : .neglectedClasses(arm: chosenArm.name, classes: classes)
  }

  /// Returns a caveat for each external test set on which an arm is far worse. Its ranking of the images may carry over
  /// although its threshold does not, so that the balanced accuracy counts too.
  func externalLosses(of arm: ArmAnalysis) -> [Caveat] {
    verdicts.compactMap { verdict in
      guard let name = verdict.testSet.name else { return nil }
      let scope = verdict.metric.scope
      for quantity in [verdict.metric.quantity, .balancedAccuracy] where quantity.higherIsBetter {
        // The study's own patients may have one image each.
        let metrics = [Metric(quantity, scope: scope.subtracting(.external)), Metric(quantity)]
        guard let metric = metrics.first(where: experiment.hasValues),
          let own = verdicts[0].mean(ofBest: arm, by: metric),
          let external = verdict.mean(ofBest: arm, by: Metric(quantity, scope: scope)),
          own - external > Self.maxExternalLoss
        else { continue }
        return .externalLoss(arm: arm.name, testSet: name, metric: metric, own: own, external: external)
      }
      return nil
    }
  }

  private var swapCaveat: Caveat? {
    guard isFinished, !verdict.isExternal else { return nil }
    guard let (arm, gap) = swapTests.first else { return swapObstacle == .noObjects ? .noObjects : nil }
    if gap.finding == .undecided { return .possibleReliance(arm: arm.name, gap: gap) }
    let hasChosen = choice?.mitigation?.target == .background || choice?.shortfall?.metric == .swapAccuracy
    return hasChosen ? .swapIsNoEstimate : nil
  }

  private var unprovenAdjustment: Caveat? {
    guard choice?.mitigation == nil, !chosenArm.settings.adjustsForGroups,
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
      Shortcut.all(in: self).first != .region(reliance: reliance)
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
