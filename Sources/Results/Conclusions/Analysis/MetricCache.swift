import Studies
import Synchronization

/// Values by metric, each computed when it is first needed.
final class MetricCache<Value: Sendable>: Sendable {
  private let values = Mutex<[Metric: Value]>([:])

  /// Returns the stored value, or else stores the result of `compute`. Two threads may both compute it, since no lock
  /// is held meanwhile.
  func value(for metric: Metric, compute: () -> Value) -> Value {
    if let known = values.withLock({ $0[metric] }) { return known }
    let value = compute()
    values.withLock { $0[metric] = value }
    return value
  }
}
