import Search

/// The part of a search that was trained before its ranges, choices or sampler were edited.
package struct SearchStage: Codable, Sendable, Equatable {
  /// The arm as it was then, without `earlierStages`.
  package var arm: Arm

  /// The values of `Trial.round` that had a result by then, in ascending order.
  package var rounds: [Int]
}

extension Arm {
  /// The arm in each stage of its search, the current one last. Unless the search was refined, that is the only one.
  package var stages: [Arm] { earlierStages.map(\.arm) + [currentStage] }

  /// The arm as its study file has it.
  var currentStage: Arm {
    var arm = self
    arm.earlierStages = []
    return arm
  }

  /// Returns the index in `stages` of a `Trial.round`; `nil` unless the search was refined.
  func stageIndex(ofRound round: Int) -> Int? {
    earlierStages.isEmpty ? nil : earlierStages.firstIndex { $0.rounds.contains(round) } ?? earlierStages.count
  }

  /// Returns the values that one of `alternatives` has fixed, and that other stages sample.
  func fixedValues(of alternative: Arm) -> SettingValues {
    let sampled = Set(stages.flatMap(\.searchSpace.dimensions).map(\.name))
    let items = stages.flatMap { zip($0.alternatives, $0.searchSpace.subspaces) }
    var values: SettingValues = [:]
    for name in sampled where !alternative.searchSpace.contains(name) {
      // A value has the name of the item of a choice that gives it, such as `{type: energy}`. A model has its weights.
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
  /// Returns the values that the trial has in the dimensions from which another one draws, perhaps in a later stage;
  /// `nil` if it has drawn a category, such as an optimizer, that is now fixed to another one.
  package func values(inSpaceOf next: Trial) -> SettingValues? {
    guard searchStage != next.searchStage else { return sampledValues }
    for (name, fixed) in next.fixedValues ?? [:] where fixed.number == nil {
      guard value(ofSetting: name) ?? fixed == fixed else { return nil }
    }
    return next.arm.searchSpace.dimensions.reduce(into: [:]) { $0[$1.name] = value(ofSetting: $1.name) }
  }
}
