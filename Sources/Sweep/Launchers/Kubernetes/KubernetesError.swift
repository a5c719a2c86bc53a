import Coordination

/// A problem that may pass: a call of `kubectl` has failed or hung, or a pod has not started.
///
/// It says nothing about the study, and a call that has failed may still have had its effect. So it never ends a study
/// on the cluster, and each step that throws it can be repeated.
package struct KubernetesError: Error, CustomStringConvertible {
  /// The problem, without a fix.
  package let reason: String

  /// Whether the cluster has declined, so that another attempt would probably get the same answer.
  let isRefusal: Bool

  /// The fix as a clause; `nil` if none is known.
  var fix: String?

  init(_ reason: String, isRefusal: Bool = false, fix: String? = nil) {
    self.reason = reason.sanitized(maxLength: 1000)
    self.isRefusal = isRefusal
    self.fix = fix
  }

  /// Wraps the messages of `kubectl`.
  init(ofKubectl messages: String) {
    let refusal = /\((Forbidden|Invalid|BadRequest)\)|is invalid|denied the request|error validating data/
    self.init(messages, isRefusal: messages.contains(refusal))
  }

  package var description: String { reason + (fix.map { "; \($0)" } ?? "") }
}
