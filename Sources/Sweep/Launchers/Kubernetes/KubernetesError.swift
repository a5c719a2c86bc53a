import Coordination

/// An error of the cluster, not of the study: a call of `kubectl` has failed or hung, or a pod has not started.
///
/// The study keeps running on the cluster after this error. A failed call may still have had its effect, so each
/// operation that throws this error must be idempotent.
package struct KubernetesError: Error, CustomStringConvertible {
  package let reason: String

  /// Whether another attempt would probably fail in the same way, as when the cluster has rejected a request.
  let isPermanent: Bool

  let recoverySuggestion: String?

  init(_ reason: String, isPermanent: Bool = false, recoverySuggestion: String? = nil) {
    self.reason = reason.sanitized(maxLength: 1000)
    self.isPermanent = isPermanent
    self.recoverySuggestion = recoverySuggestion
  }

  func suggesting(_ suggestion: String) -> KubernetesError {
    KubernetesError(reason, isPermanent: isPermanent, recoverySuggestion: suggestion)
  }

  package var description: String { reason + (recoverySuggestion.map { "; \($0)" } ?? "") }
}
