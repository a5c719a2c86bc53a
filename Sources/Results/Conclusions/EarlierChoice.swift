/// The model that another version of heatsweep has chosen for an experiment.
package struct EarlierChoice: Codable, Sendable, Equatable {
  package let arm: String

  /// The IDs of the models whose mean was used.
  package let trials: [String]
}
