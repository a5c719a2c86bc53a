/// The version of the code that determines a study's results: the defaults, the samplers, training and evaluation.
///
/// Results of different training versions are not comparable. The training version is independent of `StoreFormat`.
package enum TrainingVersion {
  /// The current version, which must be incremented whenever a code change alters results by more than rounding errors.
  /// `VersionTests` detects most such changes.
  package static let current = 6
}
