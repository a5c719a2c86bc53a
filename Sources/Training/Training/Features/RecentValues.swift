/// The values that the latest trials of a worker have used, with a capacity that follows from what they need.
///
/// It holds twice as many values as any one trial has used. A trial thus never loses a value of its own, and two kinds
/// of trials can take turns. The least recently used values are removed first.
package struct RecentValues<Value: Sendable>: Sendable {
  /// The values, the most recently used one last.
  private var entries: [(key: String, value: Value)] = []

  private var keysOfTrial: Set<String> = []
  private var capacity = 0

  package init() {}

  package var values: [Value] { entries.map(\.value) }

  package subscript(key: String) -> Value? { entries.first { $0.key == key }?.value }

  /// Begins to count the values of the next trial.
  package mutating func beginTrial() {
    keysOfTrial = []
  }

  /// Records that the current trial uses a value, which may be new.
  package mutating func use(_ value: Value, forKey key: String) {
    keysOfTrial.insert(key)
    capacity = max(capacity, 2 * keysOfTrial.count)
    entries = entries.filter { $0.key != key }.suffix(capacity - 1) + [(key, value)]
  }

  package mutating func removeAll() {
    entries = []
  }
}
