/// The way in which the trials of an arm get their points in its search space.
package enum SamplerKind: String, Codable, Sendable, CaseIterable {
  case random

  /// A scrambled Sobol sequence, which covers the space evenly.
  case sobol

  /// Bayesian optimization of the validation accuracy that selects models; see `BayesianSampler`.
  case bayesian
}
