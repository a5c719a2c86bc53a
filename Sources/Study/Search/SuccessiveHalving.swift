/// The rule of asynchronous successive halving, ASHA (Li et al., 2020, "A system for massively parallel hyperparameter
/// tuning"), in the form in which Optuna and Ray Tune have it: a trial is stopped instead of being paused.
package enum SuccessiveHalving {
  /// The ratio of the epochs of two rungs, and of the trials that reach a rung to those that pass it.
  package static let reductionFactor = 3

  /// Returns the epochs, counted from 1, after which a trial is compared with the others.
  ///
  /// None is in the second half of the training, where stopping a good trial saves little.
  /// - Parameters:
  ///   - firstRung: the first epoch after which trials are comparable, at least 1.
  ///   - epochs: the number of epochs of a trial that is not pruned.
  package static func rungs(from firstRung: Int, epochs: Int) -> [Int] {
    Array(sequence(first: firstRung) { $0 * reductionFactor }.prefix { 2 * $0 <= epochs })
  }

  /// Returns whether a trial continues after a rung: it is in the best third, or no other trial is better.
  /// - Parameters:
  ///   - value: the trial's value of the objective, which is maximized.
  ///   - others: the values that other trials had after as many epochs.
  package static func promotes(_ value: Double, among others: [Double]) -> Bool {
    others.count { $0 > value } < max((others.count + 1) / reductionFactor, 1)
  }
}
