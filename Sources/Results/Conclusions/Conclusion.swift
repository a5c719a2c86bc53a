import Statistics
import Studies
import TrialResults

/// What an experiment has found and what to do next, as a value without prose.
package struct Conclusion: Encodable, Sendable, Equatable {
  /// The name of the experiment in the study file.
  package let experiment: String

  /// All findings that apply; at least one. The first one leads the report.
  package let findings: [Finding]

  package let nextStep: NextStep

  /// - Parameter counts: the numbers of trials in the whole study.
  init(of task: TaskAnalysis, counts: TrialCounts) {
    experiment = task.name
    findings = counts.pending > 0 ? [.incomplete(trials: counts)] : task.findings
    nextStep = counts.pending == 0 && counts.failed > 0 ? .retry : NextStep(after: findings[0], in: task)
  }
}

extension TaskAnalysis {
  fileprivate var findings: [Finding] {
    guard let summary = comparison ?? result else {
      return [.noModels(trials: TrialCounts(experiments.flatMap(\.arms).flatMap(\.records)))]
    }
    let shortcuts = experiments.flatMap(\.shortcuts).map(Finding.shortcut)
    let gaps = experiments.flatMap { GeneralizationGap.all(of: $0.chosenArm, in: $0) }.map(Finding.generalizationGap)
    // Test images that were made to mislead are expected to bring a model with the shortcut below chance.
    let isMisled = experiments[0].source.hasMisleadingTestImages && !shortcuts.isEmpty
    let chance = [isMisled ? nil : chance].compactMap(\.self)
    // An external test set shows better than any test for shortcuts whether a model holds up.
    return testSet.name == nil ? chance + shortcuts + gaps + [summary] : chance + gaps + [summary] + shortcuts
  }

  private var chance: Finding? {
    let scores = armNames.compactMap { self.scores(of: $0, by: testSet.overall) }
    // A search in a cross-validation has tried each of its configurations on the test images.
    let tried = experiments[0].leaderboard.ranking.triedCounts
    let testCount = testSet.arms.reduce(0) { $0 + ($1.isOptimistic ? tried[$1.name, default: 1] : 1) }
    guard !scores.contains(where: { $0.isAboveChance(testSet.chance, testCount: testCount) }),
      let best = scores.compactMap({ $0.mean() }).max(by: { $0.value < $1.value })
    else { return nil }
    return .chance(
      metric: testSet.overall, value: best.value, chance: testSet.chance,
      isBelow: best.interval?.upper ?? 1 < testSet.chance)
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
