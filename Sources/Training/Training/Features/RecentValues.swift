/// The values that the latest trials of a worker have used, with a capacity that follows from what they need.
///
/// It has room for a number of trials that each use as many values as the most demanding one so far. The least
/// recently used values are removed first.
package struct RecentValues<Value: Sendable>: Sendable {
  /// The values, the most recently used one last.
  private var entries: [(key: String, value: Value)] = []

  private let trialCount: Int
  private var keysOfTrial: Set<String> = []
  private var capacity = 0

  /// - Parameter trialCount: the number of trials whose values are kept at least, including the current one.
  package init(trialCount: Int) {
    self.trialCount = trialCount
  }

  package var values: [Value] { entries.map(\.value) }

  package subscript(key: String) -> Value? { entries.first { $0.key == key }?.value }

  /// Begins to count the values of the next trial.
  package mutating func beginTrial() {
    keysOfTrial = []
  }

  /// Records that the current trial uses a value, which may be new.
  package mutating func use(_ value: Value, forKey key: String) {
    keysOfTrial.insert(key)
    capacity = max(capacity, trialCount * keysOfTrial.count)
    entries = entries.filter { $0.key != key }.suffix(capacity - 1) + [(key, value)]
  }

  package mutating func removeAll() {
    entries = []
  }
}
