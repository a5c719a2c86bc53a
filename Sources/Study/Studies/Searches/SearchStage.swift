import Search

/// An earlier stage of a search that was refined in its output directory, which only heatsweep 3.0 could do.
struct SearchStage: Codable, Sendable, Equatable {
  /// The arm as it was during this stage.
  let arm: Arm

  /// The values of `Trial.round` that belong to this stage.
  let rounds: [Int]
}

extension Arm {
  /// The arm in each stage of its search, of which there is usually one.
  var stages: [Arm] { (earlierStages ?? []).map(\.arm) + [self] }

  /// Returns whether any stage samples a setting.
  package func samples(_ name: String) -> Bool {
    stages.contains { $0.search.space.contains(name) }
  }

  /// Returns the arm from whose search space a `Trial.round` was sampled.
  func stage(ofRound round: Int) -> Arm {
    earlierStages?.first { $0.rounds.contains(round) }?.arm ?? self
  }
}
