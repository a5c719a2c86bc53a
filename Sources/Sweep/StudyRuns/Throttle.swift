/// Limits optional work to a tenth of the time, so that it does not slow down the training.
struct Throttle {
  private static let pauseFactor = 9

  private var nextStart = ContinuousClock.now

  /// Whether the pause after the previous work is over.
  var isReady: Bool { .now >= nextStart }

  /// Records work that has just ended, after which `isReady` is false for `pauseFactor` times its duration.
  mutating func recordWork(lasting duration: Duration) {
    nextStart = .now + duration * Self.pauseFactor
  }
}
