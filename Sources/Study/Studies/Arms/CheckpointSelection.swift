/// The rule that selects the checkpoint to test and save, set by `keep` in the study file.
package enum CheckpointSelection: String, Codable, Sendable, CaseIterable {
  case last

  /// The epoch with the highest `ValidationScore`.
  case best
}
