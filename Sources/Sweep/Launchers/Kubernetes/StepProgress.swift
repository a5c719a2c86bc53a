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

  /// Repeats a step after each of the delays, as long as it throws a `KubernetesError` that is not permanent.
  func retrying(after delays: some Sequence<Duration> = KubernetesTiming.retryDelays, _ step: () throws -> Void) throws
  {
    for delay in delays {
      do {
        return try step()
      } catch let error as KubernetesError where !error.isPermanent {
        try pause(for: delay, showing: "\(error.reason); retrying")
      }
    }
    try step()
  }
}
