/// The version of everything that turns a study into results: its defaults, samplers, training and evaluation.
///
/// Results of different versions are not comparable. It says nothing about how they are stored; see `StoreFormat`.
package enum TrainingVersion {
  /// Incremented whenever a change alters a study's results, apart from rounding. `VersionTests` notices most cases.
  package static let current = 1
}
