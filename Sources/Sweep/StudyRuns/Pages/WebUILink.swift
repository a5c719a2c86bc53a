import Dashboard
import Foundation

/// The address of a running dashboard or mask editor, with its access token.
package struct WebUILink: Sendable {
  package let address: WebAddress

  /// The name of the machine that serves the page.
  let machine: String

  package let token: AccessToken

  /// The file with the token, which is printed instead of the token if the output is not private.
  let tokenPath: String

  package var url: String { "\(address.url(on: machine))?token=\(token.text)" }

  /// The link for standard error. The token is hidden if that is a pipe, which usually leads to a shared log.
  package var stderrText: String { text(showsToken: Self.isPrivate(STDERR_FILENO, trustsPipes: false)) }

  package var stdoutText: String { text(showsToken: Self.isOutputPrivate) }

  /// The URL for JSON on standard output, without the token if others could read it there.
  var stdoutURL: String { Self.isOutputPrivate ? url : address.url(on: machine) }

  var isOnThisMachine: Bool { machine == ProcessInfo.processInfo.hostName }

  private func text(showsToken: Bool) -> String {
    let location = address.isLoopback && !isOnThisMachine ? " (on \(machine))" : ""
    guard !showsToken else { return url + location }
    return """
      \(address.url(on: machine))?token=TOKEN\(location) with the TOKEN in \(tokenPath), which is not printed where \
      others may read it
      """
  }

  private static var isOutputPrivate: Bool { isPrivate(STDOUT_FILENO, trustsPipes: true) }

  /// Whether a descriptor is a terminal, a file that only its owner can read, or a pipe if `trustsPipes` is set.
  private static func isPrivate(_ descriptor: Int32, trustsPipes: Bool) -> Bool {
    var status = stat()
    guard fstat(descriptor, &status) == 0 else { return false }
    return switch status.st_mode & S_IFMT {
    case S_IFREG: status.st_mode & 0o044 == 0
    case S_IFIFO: trustsPipes
    default: isatty(descriptor) == 1
    }
  }
}
