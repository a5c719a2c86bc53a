import Search

extension Study {
  /// Returns this study with `Arm.earlierStages` filled in from the stored study, so that finished trials stay valid
  /// after the user has edited a search.
  ///
  /// An edit begins a new stage only if the arm is the only arm of its experiment, and nothing but its search space or
  /// sampler has changed. With several arms, refining one search would give that arm more tuning than the other arms.
  /// - Parameters:
  ///   - stored: the study that is stored in the output directory, and its study file.
  ///   - file: the study file of this study.
  ///   - finishedTrials: returns the stored trials that have a result.
  package func continuingSearches(
    of stored: (study: Study, file: StudyFile?), in file: StudyFile, finishedTrials: () throws -> [Trial]
  ) rethrows -> Study {
    var study = self
    for (index, experiment) in experiments.enumerated() {
      let oldArms = stored.study.experiments.first { $0.name == experiment.name }?.arms ?? []
      let isAlone = experiment.arms.count == 1
      study.experiments[index].arms = try experiment.arms.map { arm in
        let omitted = stored.study.omittedSearches[experiment.name]?.first { $0.name == arm.name }
        if let omitted, arm.settings(differingFrom: omitted.currentStage).isEmpty {
          return arm.continuing(omitted.earlierStages)
        }
        // If the experiment has a single arm before and after the edit, the two arms match even if their names differ.
        guard let old = oldArms.first(where: { $0.name == arm.name || (isAlone && oldArms.count == 1) }),
          old.samplesTunedHyperparameters || arm.samplesTunedHyperparameters
        else { return arm }
        let id = ArmID(experiment: experiment.name, arm: old.name)
        let written = WrittenArm(ArmID(experiment: experiment.name, arm: arm.name), in: file)
        let changes = written.changes(
          of: arm.settings(differingFrom: old.currentStage), since: WrittenArm(id, in: stored.file))
        var stages = old.earlierStages
        guard !changes.isEmpty else { return arm.continuing(stages) }
        guard isAlone, old.name == arm.name, changes.allSatisfy(\.changesSearchSpace) else { return arm }
        let rounds = Set(try finishedTrials().filter { $0.armID == id && !$0.isFinal }.map(\.round)).subtracting(
          stages.flatMap(\.rounds))
        if !rounds.isEmpty { stages.append(SearchStage(arm: old.currentStage, rounds: rounds.sorted())) }
        return arm.continuing(stages)
      }
    }
    study.omittedSearches = stored.study.refinedSearches(missingFrom: study)
    return study
  }

  private func refinedSearches(missingFrom other: Study) -> [String: [Arm]] {
    let all = omittedSearches.merging(experiments.map { ($0.name, $0.arms) }, uniquingKeysWith: +)
    var missing: [String: [Arm]] = [:]
    for (experiment, arms) in all {
      let names = other.experiments.first { $0.name == experiment }?.arms.map(\.name) ?? []
      for arm in arms where !arm.earlierStages.isEmpty && !names.contains(arm.name) {
        missing[experiment, default: []].append(arm)
      }
    }
    return missing
  }
}

extension Arm {
  fileprivate func continuing(_ stages: [SearchStage]) -> Arm {
    guard !stages.isEmpty else { return self }
    var arm = self
    arm.earlierStages = stages
    // The arm may have been renamed.
    arm.updateAlternatives { $0.name = name }
    return arm
  }

  /// Returns the names of the settings whose parsed values or distributions differ between the two arms.
  fileprivate func settings(differingFrom other: Arm) -> [String] {
    ArmSetting.all.filter { setting in
      let pairs = [(alternatives, other.alternatives), (other.alternatives, alternatives)]
      return !pairs.allSatisfy { ours, theirs in
        ours.allSatisfy { arm in theirs.contains { arm.hasSame(setting, as: $0) } }
      }
    }.map(\.name)
  }
}
