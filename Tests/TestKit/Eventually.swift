import Foundation
import Testing

/// The timeout of conditions in tests. Generous, because parallel tests slow each other down by a factor of ten.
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
  let deadline = ContinuousClock.now + timeout
  while try !isTrue() {
    try #require(
      ContinuousClock.now < deadline, "timeout; expected that \(condition())", sourceLocation: sourceLocation)
    usleep(5_000)
  }
}
