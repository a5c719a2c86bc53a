import Foundation
import Terminal

/// Displays the current step of a long operation on Kubernetes, and lets the user interrupt it.
package struct StepProgress {
  let line: ProgressLine

  /// Called with each update of the line. It throws to cancel the operation.
  let checkCancellation: () throws -> Void

  /// Displays a text, and sleeps for `duration`.
  func show(_ text: String, for duration: Duration = .zero) throws {
    try interruptibleSleep(for: duration) {
      try checkCancellation()
      line.update(text)
    }
  }

  func copyProgressHandler(for subject: String) -> FileTransferChannel.Progress {
    { copied, total in
      try show("Copying \(subject): " + String(format: "%.1f of %.1f MB", Double(copied) / 1e6, Double(total) / 1e6))
    }
  }

  /// Repeats an operation while it throws a `KubernetesError` that is not permanent, by default for two minutes.
  func retrying(maxRetries: Int = KubernetesTiming.retryDelays.count, _ step: () throws -> Void) throws {
    let delays = KubernetesTiming.retryDelays
    for retry in 0..<maxRetries {
      do {
        return try step()
      } catch let error as KubernetesError where !error.isPermanent {
        try show("\(error.reason); retrying", for: delays[min(retry, delays.count - 1)])
      }
    }
    try step()
  }
}

/// Sleeps for `duration`. Calls `checkCancellation` at the start and every 50 ms, and ends early if that throws.
package func interruptibleSleep(for duration: Duration, _ checkCancellation: () throws -> Void) rethrows {
  let end = ContinuousClock.now + duration
  repeat {
    try checkCancellation()
    let remaining = max(.zero, end - .now)
    Thread.sleep(forTimeInterval: min(remaining, .milliseconds(50)) / .seconds(1))
  } while .now < end
}
