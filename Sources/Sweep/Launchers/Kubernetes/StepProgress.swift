import Foundation
import Terminal

/// Displays the current step of a long operation on Kubernetes, and lets the user interrupt it.
package struct StepProgress {
  let line: ProgressLine

  /// Called with each update of the line. It throws to cancel the operation.
  let checkInterruption: () throws -> Void

  func show(_ text: String) throws {
    try checkInterruption()
    line.update(text)
  }

  func showingCopy(of subject: String) -> FileStream.Progress {
    { try show(String(format: "Copying \(subject): %.1f of %.1f MB", Double($0) / 1e6, Double($1) / 1e6)) }
  }

  /// Repeats an operation while it throws a `KubernetesError` that is not permanent, by default for two minutes.
  func retrying(maxRetries: Int = KubernetesTiming.retryDelays.count, _ step: () throws -> Void) throws {
    let delays = KubernetesTiming.retryDelays
    for retry in 0..<maxRetries {
      do {
        return try step()
      } catch let error as KubernetesError where !error.isPermanent {
        try KubernetesTiming.pause(for: delays[min(retry, delays.count - 1)]) { try show("\(error.reason); retrying") }
      }
    }
    try step()
  }
}
