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

  /// The values of the objective, which is maximized, that trials had after the same number of epochs.
  package struct Rung: Sendable {
    /// The values, the best first.
    private var values: [Double] = []

    package init() {}

    package mutating func insert(_ value: Double) {
      values.insert(value, at: count(above: value))
    }

    /// Returns whether a trial with a new value continues: it is in the best third, or no other trial is better.
    package func promotes(_ value: Double) -> Bool {
      count(above: value) < max((values.count + 1) / reductionFactor, 1)
    }

    /// Returns the number of better values, by binary search.
    private func count(above value: Double) -> Int {
      var range = values.indices
      while !range.isEmpty {
        let middle = range.lowerBound + range.count / 2
        range = values[middle] > value ? middle + 1..<range.upperBound : range.lowerBound..<middle
      }
      return range.lowerBound
    }
  }
}
