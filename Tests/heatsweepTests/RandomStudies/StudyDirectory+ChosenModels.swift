import Conclusions
import Report
import Studies
import StudyRuns
import TrialResults

extension StudyDirectory {
  /// Throws a `Violation` unless the models that `predict` loads follow the verdicts.
  func requireModelsThatFollowVerdicts() throws {
    for experiment in report().analysis.experiments where experiment.choice != nil {
      func require(_ condition: Bool, _ problem: String) throws {
        if !condition { throw Violation(description: "\(experiment.name): \(problem)") }
      }

      let isContested = experiment.testSets.dropFirst().flatMap(experiment.verdicts).contains {
        $0.verdict == .worse && $0.arm.name == experiment.chosenArm.name && experiment.source.stampedClass == nil
      }
      guard let used = try? ensembleMembers(experiment: experiment.name, arm: nil)[0].trial.arm else {
        try require(!report().objections.isEmpty, "`predict` has no model")
        continue
      }
      let isOnlyOne = experiment.mainReference.included.isEmpty
      try require(!experiment.settings.isRetired(used) || isOnlyOne, "\(used.name) is used, although it is retired")
      try require(!isContested, "\(used.name) is used unasked, although it is worse on external images")
      let set = experiment.testSets[0]
      let verdict = experiment.verdicts(on: set).first { $0.arm.name == used.name }?.verdict
      let isAboutModels =
        set.metric.method == nil && experiment.shortcut == nil
        && experiment.followedCues.allSatisfy({ $0.kind != .column }) && experiment.source.customDataset != nil
      try require(used.name == experiment.chosenArm.name, "`predict` uses \(used.name), which is not marked")
      try require(verdict != .worse || !isAboutModels, "\(used.name) is used, although it is worse")
      let reference = experiment.mainReference
      func differences(by metrics: [Metric]) -> [ArmComparison] {
        metrics.map { ArmComparison([(experiment.chosenArm, reference)], by: $0, experiment: "", role: .choice) }
          .filter { $0.test?.p ?? 1 < 0.05 }
      }
      if used.ignored == nil, differences(by: [set.overall, set.accuracy]).contains(where: { $0.gain < 0 }) {
        let stated = experiment.settings.evaluation.metric == .score ? [] : [experiment.selectionMetric]
        try require(
          differences(by: experiment.worstCaseMetrics + stated).contains { $0.gain > 0 },
          "\(used.name) is used, although it is worse on unedited images, and no better on misleading ones")
      }
      if used.ignored == nil, !experiment.source.hasMasks, !reference.included.isEmpty,
        used.baseName != reference.settings.baseName
      {
        let hasWon = experiment.challenges.contains { $0.arm.name == used.name && $0.verdict == .better }
        try require(verdict == .better || hasWon, "\(used.name) replaces the reference without being better")
      }
      let results = experiment.arms.flatMap(\.records).compactMap(\.result?.test)
      if results.contains(where: { $0.failedMaskCheck != nil }) {
        try require(!experiment.hasValues(.robustAccuracy), "a check of the masks has failed without an effect")
      }
    }
  }
}
