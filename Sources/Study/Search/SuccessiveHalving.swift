/// The pruning rule of asynchronous successive halving, ASHA (Li et al., 2020, "A system for massively parallel
/// hyperparameter tuning"). As in Optuna and Ray Tune, a trial that is not promoted is stopped instead of being paused.
package enum SuccessiveHalving {
  /// The reduction factor η: each rung is at η times as many epochs as the previous rung, and promotes 1/η of its
  /// trials.
  package static let reductionFactor = 3

  /// Returns the rungs: the epochs, counted from 1, after which a trial is compared with other trials and may be
  /// pruned. For example, `rungs(from: 1, epochs: 20)` is `[1, 3, 9]`.
  ///
  /// No rung is in the second half of the training, where pruning saves little time.
  /// - Parameters:
  ///   - firstRung: the first epoch after which trials are comparable, at least 1.
  ///   - epochs: the number of epochs of a trial that is not pruned.
  package static func rungs(from firstRung: Int, epochs: Int) -> [Int] {
    Array(sequence(first: firstRung) { $0 * reductionFactor }.prefix { 2 * $0 <= epochs })
  }

  /// The objective values that trials have reported at one rung, that is, after the same epoch. Higher is better.
  package struct Rung: Sendable {
    /// The reported objective values, in descending order.
    private var values: [Double] = []

    package init() {}

    package mutating func insert(_ value: Double) {
      values.insert(value, at: count(above: value))
    }

    /// Returns whether a trial that reports `value` continues training. A trial continues if it is in the best third of
    /// the rung, or if no other trial is better.
    package func promotes(_ value: Double) -> Bool {
      count(above: value) < max((values.count + 1) / reductionFactor, 1)
    }

    /// Returns the number of reported values that are greater than `value`, by binary search.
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
