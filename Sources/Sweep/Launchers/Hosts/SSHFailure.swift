import Coordination
import Foundation
import Processes

/// The reason why an ssh process has exited, or could not be started.
package struct SSHFailure: Error {
  private static let hostKeyRejected = "Host key verification failed"
  private static let loginDenied = "Permission denied ("

  /// The starts of the lines that follow the error of a jump host.
  private static let consequences = [
    "kex_exchange_identification: ", "Connection closed by UNKNOWN ", "stdio forwarding failed",
  ]

  /// Parts of the errors of a jump host, or of the shell that starts a `ProxyCommand`.
  private static let causes = [hostKeyRejected, loginDenied, "ssh: ", "open failed: ", "not found"]

  /// The last error message of ssh or the remote command, with a fix if one is known.
  let message: String

  /// Whether only the user can fix the problem, so that frequent attempts are pointless.
  let needsUserAction: Bool

  package init(_ message: String, needsUserAction: Bool = false) {
    self.message = message.sanitized()
    self.needsUserAction = needsUserAction
  }

  init(_ status: ExitStatus, standardError: String, host: HostSettings) {
    let lines = RemoteScript.errorLines(in: standardError).map { String($0.trimmingPrefix("Error: ")).sanitized() }
    // If the connection is lost, a script exits with 0, and ssh with 255.
    let isConnectionLost = [.exited(0), .exited(255)].contains(status)
    let fallback = isConnectionLost ? "the connection was lost" : "ended with \(status.description)"
    message = Self.message(in: lines, host: host) ?? fallback
    needsUserAction = lines.contains { $0.contains(Self.hostKeyRejected) || $0.contains(Self.loginDenied) }
  }

  /// Returns the advice for a login that fails without a reason.
  static func advice(for host: HostSettings) -> String {
    "check that `\(SSHCommand.login(to: host)) true` returns without asking anything"
  }

  private static func message(in lines: [String], host: HostSettings) -> String? {
    guard var last = lines.last(where: { !$0.allSatisfy(\.isWhitespace) }) else { return nil }
    if consequences.contains(where: last.hasPrefix) {
      // Other lines may be the banner of a jump host.
      let cause = lines.last { line in causes.contains(where: line.contains) }
      last = cause ?? "the connection was closed during the login; if that lasts, \(advice(for: host))"
    }
    // If the host key has changed, ssh explains the danger and the fix in several lines.
    if let warning = lines.firstIndex(where: { $0.hasPrefix("@ ") && $0.contains("WARNING") }) {
      let text = lines[warning...].map { $0.trimmingCharacters(in: CharacterSet(charactersIn: "@ ")) }
      return text.filter { !$0.isEmpty }.joined(separator: " ")
    }
    if last.contains(hostKeyRejected) {
      return "\(last) Connect once with `\(SSHCommand.login(to: host))` and accept its key"
    }
    guard last.contains(loginDenied) else { return last }
    return """
      \(last) Set up login without a password, for example with ssh-copy-id. For a second factor, log in to that \
      machine first, and keep its ControlMaster running
      """
  }
}
