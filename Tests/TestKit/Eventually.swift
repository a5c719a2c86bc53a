import Foundation
import Testing

/// The timeout of conditions in tests, as a `Countdown` counts it.
package let testTimeout = Duration.seconds(300)

/// Waits until a condition is true. Records an issue and throws after the timeout.
///
/// It blocks its thread on purpose. Under `swift test`, a suspended test resumes only after all other tests have
/// started, which takes minutes, while the processes that it controls run on.
///
/// - Parameter condition: a description for the issue, such as "the worker has exited".
package func eventually(
  _ condition: @autoclosure () -> String, _ sourceLocation: SourceLocation = #_sourceLocation,
  timeout: Duration = testTimeout, _ isTrue: () throws -> Bool
) throws {
  let start = ContinuousClock.now
  var countdown = Countdown(timeout)
  while true {
    let before = ContinuousClock.now
    if try isTrue() { return }
    let now = ContinuousClock.now
    let hasTimeLeft = countdown.tick()
    try #require(hasTimeLeft, "timeout; expected that \(condition())", sourceLocation: sourceLocation)
    // Conditions that list processes or start one would otherwise occupy a core, and long waits need no precision.
    let pause: Duration = max((now - before) * 3, min((now - start) / 200, .milliseconds(100)))
    let microseconds: Double = pause / Duration.microseconds(1)
    usleep(UInt32(min(max(microseconds, 5_000), 500_000)))
  }
}
