/// The algorithm that chooses the hyperparameters of an arm's trials from its search space.
package enum SamplerKind: String, Codable, Sendable, CaseIterable {
  case random

  /// A scrambled Sobol sequence, which covers the space evenly.
  case sobol

  /// Bayesian optimization of the `SelectionMetric` on the validation images; see `BayesianSampler`.
  case bayesian
}
