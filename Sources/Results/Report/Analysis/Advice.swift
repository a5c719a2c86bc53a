import Studies

/// The arm whose model `heatsweep predict` and `heatsweep export` use unless another one is named.
///
/// Small test sets cannot choose between methods, so the arm is fixed before any test image is read: the recommended
/// one if the study has it, and otherwise the reference. Only a significant result on the study's own test images
/// replaces it, or the loss of many of its models.
struct Advice: Sendable {
  let arm: ArmAnalysis

  /// Returns `nil` if no arm has a model.
  /// - Parameter rows: the rows of a verdict that knows no external test set.
  init?(_ experiment: ExperimentAnalysis, rows: [Verdict.Row]) {
    let trained = experiment.judgedArms.filter { !$0.included.isEmpty }
    let reference = trained.first { $0.name == experiment.mainReference.name }
    guard let named = trained.first(where: \.settings.isRecommended) ?? reference ?? trained.first else { return nil }
    // The validation images choose among the combinations of lists of values, and whether an arm that has lost many of
    // its models is still the best bet.
    let candidates = trained.filter {
      $0.settings.baseName == named.settings.baseName || named.hasLostManyMoreModels(than: $0)
    }
    let best = experiment.ranking.best { arm in candidates.contains { $0.name == arm.name } }
    let bet = candidates.first { $0.name == best?.arm.name } ?? named
    arm = Self.replacement(of: bet, in: experiment, rows: rows) ?? bet
  }

  init(arm: ArmAnalysis) {
    self.arm = arm
  }

  private static func replacement(
    of bet: ArmAnalysis, in experiment: ExperimentAnalysis, rows: [Verdict.Row]
  ) -> ArmAnalysis? {
    let metric = experiment.decidingMetric
    // A heatmap on the relevant region is not by itself a reason to use a model.
    guard metric.method == nil else { return nil }
    let reference = experiment.mainReference
    let better = rows.filter { $0.outcome == .better }.map(\.comparison).sorted { $0.gain > $1.gain }.map(\.arm)
    let winners: [ArmAnalysis]
    if bet.name == reference.name {
      winners = better
    } else if rows.contains(where: { $0.comparison.arm.name == bet.name && $0.outcome == .worse }) {
      winners = better + [reference]
    } else {
      winners = better.filter { $0.name != bet.name }.filter { arm in
        var comparison = ArmComparison(
          experiment: experiment.settings, metric: metric, arm: arm, reference: bet, role: .unplanned)
        comparison.applyBonferroniCorrection(comparisonCount: rows.count)
        return comparison.isSignificant && comparison.isAhead
      }
    }
    // The study's own test images have the shortcuts of its training images, and reward a model that uses them.
    return winners.first { arm in
      !bet.settings.isRecommended || metric.quantity.changesMaskedRegions
        || ShortcutReliance(arm, in: experiment.source)?.isDetected != true
    }
  }
}

extension StudyReport {
  /// Returns the name of the advised arm for each experiment that has models.
  package static func advisedArms(
    of study: Study, _ plan: AnalysisPlan?, records: [TrialRecord], datasets: [DatasetRecord]
  ) -> [String: String] {
    let analysis = Analysis(study: study, plan: plan, records: records, testSets: TestSets(datasets: datasets))
    return Dictionary(
      uniqueKeysWithValues: analysis.verdicts.compactMap { verdict in
        verdict.advice.map { (verdict.experiment.name, $0.arm.name) }
      })
  }
}
