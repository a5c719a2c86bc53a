/// Items and their times. Items with equal times keep their order, so that simulations are reproducible.
struct TimerQueue<Item: Sendable>: Sendable {
  /// Latest first.
  private var entries: [(time: Duration, item: Item)] = []

  mutating func add(_ item: Item, at time: Duration) {
    entries.insert((time, item), at: entries.firstIndex { $0.time <= time } ?? entries.endIndex)
  }

  /// Removes the earliest item.
  mutating func removeFirst() -> (time: Duration, item: Item)? {
    entries.popLast()
  }
}
