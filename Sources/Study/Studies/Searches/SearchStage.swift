import Search

/// An earlier stage of a refined search: the trials that finished before the user edited the ranges, choices or
/// sampler.
package struct SearchStage: Codable, Sendable, Equatable {
  /// The arm as it was during this stage, without `earlierStages`.
  package var arm: Arm

  /// The values of `Trial.round` that got a result during this stage, in ascending order.
  package var rounds: [Int]
}

extension Arm {
  /// The arm as it was in each stage of its search, ending with the current stage. A search that was never refined has
  /// a single stage.
  package var stages: [Arm] { earlierStages.map(\.arm) + [currentStage] }

  /// The arm as the current study file defines it, without `earlierStages`.
  var currentStage: Arm {
    var arm = self
    arm.earlierStages = []
    return arm
  }

  /// Returns the index in `stages` of the stage to which a `Trial.round` belongs; `nil` unless the search was refined.
  func stageIndex(ofRound round: Int) -> Int? {
    earlierStages.isEmpty ? nil : earlierStages.firstIndex { $0.rounds.contains(round) } ?? earlierStages.count
  }

  /// Returns the values that `alternative` has for the settings that its own stage keeps fixed, but another stage
  /// samples.
  func fixedValues(of alternative: Arm) -> SettingValues {
    let sampled = Set(stages.flatMap(\.searchSpace.dimensions).map(\.name))
    let items = stages.flatMap { zip($0.alternatives, $0.searchSpace.subspaces) }
    var values: SettingValues = [:]
    for name in sampled where !alternative.searchSpace.contains(name) {
      // If the fixed value equals an item of another stage's `choice`, it takes that item's name, such as
      // `{type: energy}`. For `model`, the weights must be equal too.
      let columns = ArmSetting.all.flatMap(\.columns).filter { column in
        let isPart = column.field.hasPrefix(name + ".") || (name == "model" && column.field == "weights")
        return column.field == name || (isPart && !sampled.contains(column.field))
      }
      let matching = items.filter { arm, _ in
        !columns.isEmpty && columns.allSatisfy { $0.valueInArm(arm) == $0.valueInArm(alternative) }
      }
      values[name] =
        matching.compactMap { $0.1.choices[name] }.first ?? SettingColumn(field: name)?.valueInArm(alternative)
    }
    return values
  }
}

extension Trial {
  /// Returns this trial's hyperparameter values for the search space of `next`, which may belong to a later stage of
  /// the search. Returns `nil` if the stage of `next` fixes a categorical setting, such as the optimizer, to a value
  /// that differs from this trial's value.
  package func values(inSpaceOf next: Trial) -> SettingValues? {
    guard searchStage != next.searchStage else { return sampledValues }
    for (name, fixed) in next.fixedValues ?? [:] where fixed.number == nil {
      guard value(ofSetting: name) ?? fixed == fixed else { return nil }
    }
    return next.arm.searchSpace.dimensions.reduce(into: [:]) { $0[$1.name] = value(ofSetting: $1.name) }
  }
}
