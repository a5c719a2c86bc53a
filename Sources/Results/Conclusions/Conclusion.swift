import Documents
import Statistics
import Studies
import TrialResults

/// The findings of an experiment and the recommended next step, as structured data. The report turns them into text.
package struct Conclusion: Encodable, Sendable, Equatable {
  /// The name of the experiment in the study file.
  package let experiment: String

  /// All findings that apply; at least one. The first one leads the report.
  package let findings: [Finding]

  /// The arm that the report's first screen recommends; `nil` if it recommends no arm.
  package let advisedArm: String?

  package let nextStep: NextStep

  /// Empty while trials are pending.
  package let missingTests: [MissingTest]

  /// Whether no arm is significantly better than guessing.
  package var isAtChance: Bool { findings.contains { if case .chance = $0 { true } else { false } } }

  /// - Parameter counts: the numbers of trials in the whole study.
  init(of task: TaskAnalysis, counts: TrialCounts, missingTests: [MissingTest]) {
    experiment = task.name
    findings = counts.pending > 0 ? [.incomplete(trials: counts)] : task.findings
    advisedArm = task.advisedArm(after: findings)
    self.missingTests = missingTests
    let step = counts.pending == 0 && counts.failed > 0 ? .retry : NextStep(after: findings[0], in: task)
    nextStep =
      switch step {
      case .testExternally, .predict: missingTests.isEmpty ? step : .completeTests
      default: step
      }
  }
}

extension TaskAnalysis {
  fileprivate var findings: [Finding] {
    guard let summary = comparison ?? result else {
      return [.noModels(trials: TrialCounts(experiments.flatMap(\.arms).flatMap(\.records)))]
    }
    // Of several labels, the one with the largest cue leads. A border comes last unless the user has asked about it.
    let followings = experiments.map(\.followings).sorted {
      $0.first?.cues.first?.test.fraction.value ?? 0 > $1.first?.cues.first?.test.fraction.value ?? 0
    }.joined()
    let isVague =
      source.region.centerBox != nil && !experiments[0].settings.alternatives.contains(where: \.seesOnlyCenter)
    let regions = experiments.compactMap(\.shortcut)
    let borders = regions.filter { isVague && $0.isBorder(in: source) }
    let shortcuts =
      followings.filter(\.isIgnoring).map(Finding.follows)
      + regions.filter { !borders.contains($0) }.map(Finding.shortcut)
      + followings.filter { $0.isShown && !$0.isIgnoring }.map(Finding.follows) + borders.map(Finding.shortcut)
    let rest = followings.filter { !$0.isShown && !$0.isIgnoring }.map(Finding.follows)
    let gaps = experiments.flatMap(GeneralizationGap.all).filter(\.drop.isLarge)
    let ownGaps = gaps.filter { $0.testSet == testSet.name }.map(Finding.generalizationGap)
    let otherGaps = gaps.filter { $0.testSet != testSet.name }.map(Finding.generalizationGap)
    let confounded = experiments.filter { !$0.confoundedProperties.isEmpty }.map {
      Finding.confounded(experiment: $0.name, properties: $0.confoundedProperties)
    }
    // A model that follows a region or a cue has learned something. If it scores no better than chance on the
    // study's own test images, these mislead it, which is no separate finding.
    let isMisled =
      testSet.name == nil
      && experiments.allSatisfy { $0.shortcut?.arms.contains($0.chosenArm.name) == true || $0.isMisledByCue }
    let chance = [isMisled ? nil : chance].compactMap(\.self)
    // Results on an external test set come first, since they show whether a model generalizes better than any test for
    // shortcuts does. If a model falls to chance only on that set, the generalization gap leads, since the training
    // itself has worked.
    return testSet.name == nil
      ? chance + shortcuts + ownGaps + confounded + [summary] + otherGaps + rest
      : ownGaps + chance + [summary] + otherGaps + shortcuts + confounded + rest
  }

  /// Returns the name of the arm to recommend; `nil` if there is none. The chosen arm is recommended if it is
  /// significantly better than its reference and than chance, and no finding suggests that a shortcut explains its
  /// lead.
  fileprivate func advisedArm(after findings: [Finding]) -> String? {
    guard let comparison = leadingComparison, comparison.verdict == .better else { return nil }
    let arm = comparison.arm.name
    let isInDoubt = findings.prefix { $0 != self.comparison }.contains { finding in
      switch finding {
      case .shortcut(let shortcut): shortcut.arms.contains(arm) && shortcut.metric != comparison.metric
      case .follows(let following):
        following.arm == arm && comparison.metric != Metric(.worstGroupAccuracy)
          && following.cues.contains { $0.test.isFollowed && ($0.action == nil || $0.isNamed) }
      case .generalizationGap, .comparison, .result: false
      case .incomplete, .noModels, .chance, .confounded: true
      }
    }
    // A better heatmap metric alone is no reason to recommend a model. Models that were trained on stamped images are
    // never recommended.
    let isUsable = comparison.metric.method == nil && source.stampedClass == nil
    return isChosen(arm) && hasLearned(arm) && isUsable && !isInDoubt ? arm : nil
  }

  /// Returns whether the named arm is significantly better than chance on the latest test set, for at least one label.
  func hasLearned(_ arm: String) -> Bool {
    experiments.contains { label in testSet(of: label).map { label.isAboveChance(arm, on: $0) } == true }
  }

  private var chance: Finding? {
    let selected = experiments.flatMap(\.arms).filter(\.isSelected).map(\.name).uniqued()
    let scores = selected.compactMap { self.scores(of: $0, by: testSet.overall) }
    let testCount = experiments[0].testCount(of: testSet.arms)
    guard let chance = testSet.chance, !scores.contains(where: { $0.isAboveChance(chance, testCount: testCount) }),
      let best = scores.compactMap({ $0.mean() }).max(by: { $0.value < $1.value })
    else { return nil }
    // "Below chance" is judged against all of the dataset's classes, since a guessing model may also predict classes
    // that the test set lacks.
    let isBelow = best.interval?.upper ?? 1 < source.chanceAccuracy
    return .chance(metric: testSet.overall, value: best.value, chance: chance, isBelow: isBelow)
  }

  /// The comparison that the report leads with; `nil` if no arm could be compared.
  ///
  /// Arms that are significantly better than their own reference, and whose mean also beats the main reference, are
  /// preferred. Among them, the chosen arm is preferred. Otherwise, the arm with the best mean leads. The condition on
  /// the main reference excludes an arm that has only beaten a reference with a poor value of a swept setting.
  ///
  /// Of a list of values, only the selected one can lead. If that is the reference and the study has no other arm, the
  /// next value in validation is compared with it. Retired arms never lead, and a chosen arm that ignores what the user
  /// has named always does.
  package var leadingComparison: ArmComparison? {
    let sign = testSet.metric.quantity.higherIsBetter ? 1.0 : -1
    let toBeat = estimate(of: armNames[0], by: testSet.metric).map { sign * $0.value } ?? -.infinity
    func rank(_ comparison: ArmComparison) -> (Int, Double) {
      let value = sign * (comparison.armMean ?? 0)
      guard comparison.verdict == .better, value > toBeat else { return (0, value) }
      return (isChosen(comparison.arm.name) ? 2 : 1, value)
    }
    let tested = verdicts.filter { $0.test != nil && !experiments[0].settings.isRetired($0.arm.settings) }
    if let named = tested.first(where: { $0.arm.settings.ignored != nil && isChosen($0.arm.name) }) { return named }
    let runnerUp = experiments[0].ranked.lazy.compactMap { name in tested.first { $0.arm.name == name } }.first
    // The name decides between equal means, so that the order of the arms in the study file does not matter.
    return tested.filter(\.arm.isSelected).sorted { $0.arm.name < $1.arm.name }.max { rank($0) < rank($1) } ?? runnerUp
  }

  /// Returns whether the named arm provides the model that `heatsweep predict` uses for every label.
  package func isChosen(_ arm: String) -> Bool { experiments.allSatisfy { $0.choice?.arm == arm } }

  private var comparison: Finding? { leadingComparison.map { .comparison(difference: Difference($0)) } }

  private var result: Finding? {
    ([experiments[0].chosenArm.name] + armNames).lazy.compactMap { arm in
      estimate(of: arm, by: testSet.metric).map { .result(arm: arm, metric: testSet.metric, estimate: $0) }
    }.first
  }
}
