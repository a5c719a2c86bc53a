import Mitigations

/// A group of models that an experiment compares with others: a name, a search, and the settings of its trials.
package struct Arm: Codable, Sendable, Equatable {
  /// The name, which is unique within the experiment.
  package var name: String

  package var search: ArmSearch

  /// The settings for each subspace of the search, of which there is at least one. For example,
  /// `optimizer: {choice: [adam, sgd]}` gives two. A setting that is sampled from a range holds its upper bound.
  package var alternatives: [TrainingSettings]

  /// `nil` unless heatsweep 3.0 has refined the search.
  var earlierStages: [SearchStage]?

  package init(name: String, search: ArmSearch = ArmSearch(), alternatives: [TrainingSettings]) {
    self.name = name
    self.search = search
    self.alternatives = alternatives
  }

  /// The arm's name as it is written in the study file. All arms that are expanded from one grid share this name.
  package var baseName: String { search.gridPoint?.baseName ?? name }

  /// The pruner, which cannot be sampled.
  package var pruner: PrunerKind { alternatives[0].pruner }

  /// What the arm is trained to ignore by name; `nil` for nothing.
  package var ignored: Ignored? { alternatives[0].ignored }

  package var seesOnlyCenter: Bool { alternatives[0].seesOnlyCenter }

  /// Whether the arm samples a hyperparameter to find its best value, and not only to vary its replicates.
  package var samplesTunedHyperparameters: Bool {
    earlierStages != nil || !search.space.dimensions.allSatisfy(search.variesOnlyReplicates)
  }

  /// Returns whether the trials of two arms form matched pairs; see `ArmSearch.isMatched`.
  package func isMatched(with other: Arm) -> Bool {
    search.isMatched(with: other.search, settings: alternatives[0], other.alternatives[0])
  }

  /// Changes all `alternatives`.
  mutating func updateAlternatives(_ update: (inout TrainingSettings) -> Void) {
    for index in alternatives.indices { update(&alternatives[index]) }
  }
}
