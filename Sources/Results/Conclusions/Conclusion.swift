import Statistics
import Studies
import TrialResults

/// What an experiment has found and what to do next, as a value without prose.
package struct Conclusion: Encodable, Sendable, Equatable {
  /// The name of the experiment in the study file.
  package let experiment: String

  /// All findings that apply; at least one. The first one leads the report.
  package let findings: [Finding]

  /// The arm that the first screen says to use; `nil` for none.
  package let advisedArm: String?

  package let nextStep: NextStep

  /// Whether no arm is significantly better than guessing.
  package var isAtChance: Bool { findings.contains { if case .chance = $0 { true } else { false } } }

  /// - Parameter counts: the numbers of trials in the whole study.
  init(of task: TaskAnalysis, counts: TrialCounts) {
    experiment = task.name
    findings = counts.pending > 0 ? [.incomplete(trials: counts)] : task.findings
    advisedArm = task.advisedArm(after: findings)
    nextStep = counts.pending == 0 && counts.failed > 0 ? .retry : NextStep(after: findings[0], in: task)
  }
}

extension TaskAnalysis {
  fileprivate var findings: [Finding] {
    guard let summary = comparison ?? result else {
      return [.noModels(trials: TrialCounts(experiments.flatMap(\.arms).flatMap(\.records)))]
    }
    let shortcuts = experiments.flatMap(\.shortcuts).map(Finding.shortcut)
    let gaps = experiments.flatMap(GeneralizationGap.all).filter(\.drop.isLarge)
    let ownGaps = gaps.filter { $0.testSet == testSet.name }.map(Finding.generalizationGap)
    let otherGaps = gaps.filter { $0.testSet != testSet.name }.map(Finding.generalizationGap)
    let confounded = experiments.filter { !$0.confoundedProperties.isEmpty }.map {
      Finding.confounded(experiment: $0.name, properties: $0.confoundedProperties)
    }
    // Test images that were made to mislead are expected to bring a model with the shortcut below chance.
    let isMisled = experiments[0].source.hasMisleadingTestImages && !shortcuts.isEmpty
    let chance = [isMisled ? nil : chance].compactMap(\.self)
    // An external test set shows better than any test for shortcuts whether a model holds up. A fall to chance there is
    // a matter of that set, and not of the training.
    return testSet.name == nil
      ? chance + shortcuts + ownGaps + confounded + [summary] + otherGaps
      : ownGaps + chance + [summary] + otherGaps + shortcuts + confounded
  }

  /// Returns the chosen arm if it is better than its reference, has learned something, and does not owe its lead to a
  /// shortcut for all we know.
  fileprivate func advisedArm(after findings: [Finding]) -> String? {
    guard let comparison = leadingComparison, comparison.verdict == .better else { return nil }
    let arm = comparison.arm.name
    let isInDoubt = findings.prefix { $0 != self.comparison }.contains { finding in
      switch finding {
      case .shortcut(let shortcut): shortcut.arms.contains(arm) && shortcut.metric != comparison.metric
      case .generalizationGap, .comparison, .result: false
      case .incomplete, .noModels, .chance, .confounded: true
      }
    }
    let hasLearned = experiments.contains { label in testSet(of: label).map { label.isAboveChance(arm, on: $0) } == true
    }
    // A heatmap on the relevant region is no reason to use a model, and one that has seen stamped images is unfit.
    let isUsable = comparison.metric.method == nil && experiments[0].source.stampedClass == nil
    return isChosen(arm) && hasLearned && isUsable && !isInDoubt ? arm : nil
  }

  private var chance: Finding? {
    let scores = armNames.compactMap { self.scores(of: $0, by: testSet.overall) }
    let testCount = experiments[0].testCount(of: testSet.arms)
    guard let chance = testSet.chance, !scores.contains(where: { $0.isAboveChance(chance, testCount: testCount) }),
      let best = scores.compactMap({ $0.mean() }).max(by: { $0.value < $1.value })
    else { return nil }
    // A model that guesses may also predict the classes that the test set lacks.
    let isBelow = best.interval?.upper ?? 1 < experiments[0].source.chanceAccuracy
    return .chance(metric: testSet.overall, value: best.value, chance: chance, isBelow: isBelow)
  }

  /// The comparison of the arm with the best value. An arm that is shown to be better comes before the others, and the
  /// chosen one first, unless it has only beaten a reference with a bad value of a shared list.
  package var leadingComparison: ArmComparison? {
    let sign = testSet.metric.quantity.higherIsBetter ? 1.0 : -1
    let toBeat = estimate(of: armNames[0], by: testSet.metric).map { sign * $0.value } ?? -.infinity
    func rank(_ comparison: ArmComparison) -> (Int, Double) {
      let value = sign * (comparison.armMean ?? 0)
      guard comparison.verdict == .better, value > toBeat else { return (0, value) }
      return (isChosen(comparison.arm.name) ? 2 : 1, value)
    }
    return verdicts.filter { $0.test != nil }.max { rank($0) < rank($1) }
  }

  /// Returns whether `predict` uses an arm for all labels.
  package func isChosen(_ arm: String) -> Bool { experiments.allSatisfy { $0.choice?.arm == arm } }

  private var comparison: Finding? { leadingComparison.map { .comparison(difference: Difference($0)) } }

  private var result: Finding? {
    ([experiments[0].chosenArm.name] + armNames).lazy.compactMap { arm in
      estimate(of: arm, by: testSet.metric).map { .result(arm: arm, metric: testSet.metric, estimate: $0) }
    }.first
  }
}
