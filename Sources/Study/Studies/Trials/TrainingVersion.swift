/// The version of everything that turns a study into results: its defaults, samplers, training and evaluation.
///
/// Results of different versions are not comparable. This version is independent of the `StoreFormat`.
package enum TrainingVersion {
  /// Incremented whenever a change alters a study's results, apart from rounding. `VersionTests` notices most cases.
  package static let current = 4
}
