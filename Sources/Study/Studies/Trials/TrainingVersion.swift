/// The version of everything that turns a study into results: its defaults, samplers, training and evaluation.
///
/// Results of different versions are not comparable. It says nothing about how they are stored; see `StoreFormat`.
package enum TrainingVersion {
  /// It must be raised if a study would get other results, apart from rounding. `VersionTests` notices most such cases.
  package static let current = 1
}
