import Search

extension Study {
  /// Returns the study with the earlier stages of its searches, so that their finished trials stay as they are.
  ///
  /// A search begins a new stage if it is the only arm of its experiment, and only what it samples has changed. Other
  /// arms would not have had the same chance to be tuned.
  /// - Parameters:
  ///   - stored: the study of the output directory, and its file.
  ///   - file: the file of this study.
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
        // An only arm may have been renamed.
        guard let old = oldArms.first(where: { $0.name == arm.name || (isAlone && oldArms.count == 1) }),
          old.samplesTunedHyperparameters || arm.samplesTunedHyperparameters
        else { return arm }
        let id = ArmID(experiment: experiment.name, arm: old.name)
        let written = WrittenArm(ArmID(experiment: experiment.name, arm: arm.name), in: file)
        let changes = written.changes(
          of: arm.settings(differingFrom: old.currentStage), since: WrittenArm(id, in: stored.file))
        var stages = old.earlierStages
        guard !changes.isEmpty else { return arm.continuing(stages) }
        guard isAlone, old.name == arm.name, changes.allSatisfy(\.isOfSearchSpace) else { return arm }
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

  /// Returns the names of the settings whose values or distributions differ, however they are written.
  fileprivate func settings(differingFrom other: Arm) -> [String] {
    ArmSetting.all.filter { setting in
      let pairs = [(alternatives, other.alternatives), (other.alternatives, alternatives)]
      return !pairs.allSatisfy { ours, theirs in
        ours.allSatisfy { arm in theirs.contains { arm.hasSame(setting, as: $0) } }
      }
    }.map(\.name)
  }
}
