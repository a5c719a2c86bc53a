import Foundation
import Terminal

/// Displays the current step of a long operation on Kubernetes, and lets the user interrupt it.
package struct StepProgress {
  let line: ProgressLine

  /// Called with each update. Its errors end the operation.
  let checkInterruption: () throws -> Void

  func show(_ text: String) throws {
    try checkInterruption()
    line.update(text)
  }

  func showingCopy(of subject: String) -> FileStream.Progress {
    { try show(String(format: "Copying \(subject): %.1f of %.1f MB", Double($0) / 1e6, Double($1) / 1e6)) }
  }

  func pause(for duration: Duration, showing text: String) throws {
    try KubernetesTiming.pause(for: duration) { try show(text) }
  }

  /// Repeats a step for two minutes while it throws a `KubernetesError` that is not permanent.
  func retrying(_ step: () throws -> Void) throws {
    for delay in KubernetesTiming.retryDelays {
      do {
        return try step()
      } catch let error as KubernetesError where !error.isPermanent {
        try pause(for: delay, showing: "\(error.reason); retrying")
      }
    }
    try step()
  }

  /// Repeats a step as long as it throws any `KubernetesError`.
  func retryingForever(_ step: () throws -> Void) throws {
    let delays = KubernetesTiming.retryDelays
    for attempt in 0... {
      do {
        return try step()
      } catch let error as KubernetesError {
        try pause(for: delays[min(attempt, delays.count - 1)], showing: "\(error.reason); retrying")
      }
    }
  }
}
