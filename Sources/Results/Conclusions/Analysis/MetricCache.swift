import Studies
import Synchronization

/// A thread-safe cache with one value per metric. Each value is computed when it is first needed.
final class MetricCache<Value: Sendable>: Sendable {
  private let values = Mutex<[Metric: Value]>([:])

  /// Returns the cached value for a metric, or else calls `compute`, and caches and returns its result. Two threads may
  /// compute the same value, since the lock is not held during `compute`.
  func value(for metric: Metric, compute: () -> Value) -> Value {
    if let known = values.withLock({ $0[metric] }) { return known }
    let value = compute()
    values.withLock { $0[metric] = value }
    return value
  }
}
