import Foundation

/// The result of one check of `heatsweep doctor`.
package struct CheckResult: Encodable {
  package enum Status: String, Encodable {
    case ok

    /// Studies run, but slower or less securely.
    case warning

    /// Studies, or workers on other machines, cannot run.
    case error
  }

  let name: String
  package let status: Status
  let message: String

  /// The advice for the user; `nil` if the status is `ok`.
  let fix: String?

  static func ok(_ name: String, _ message: String) -> CheckResult {
    CheckResult(name: name, status: .ok, message: message, fix: nil)
  }

  static func warning(_ name: String, _ message: String, fix: String) -> CheckResult {
    CheckResult(name: name, status: .warning, message: message, fix: fix)
  }

  static func error(_ name: String, _ message: String, fix: String) -> CheckResult {
    CheckResult(name: name, status: .error, message: message, fix: fix)
  }

  /// `ok       CPU: AMD EPYC, AVX-512`, and the fix on a second line.
  package var text: String {
    let indent = String(repeating: " ", count: 9)
    let label = status.rawValue.padding(toLength: indent.count, withPad: " ", startingAt: 0)
    return "\(label)\(name): \(message)" + (fix.map { "\n\(indent)-> \($0)" } ?? "")
  }
}
