import Coordination
import Files
import Foundation
import Processes

/// Command lines for OpenSSH's client.
package enum SSHCommand {
  /// - Parameter forward: a port on the host's loopback interface, and the address on this machine that it is forwarded
  ///   to.
  package static func arguments(
    for host: LaunchHost, remote: String, forward: (port: Int, to: String)? = nil
  ) -> [String] {
    guard !host.isLocal else { return ["/bin/sh", "-c", remote] }
    var options = defaultOptions
    options.append(forward == nil ? "ClearAllForwardings=yes" : "ExitOnForwardFailure=yes")
    if host.identity != nil { options.append("IdentitiesOnly=yes") }
    var words = ["ssh", "-T", "-a", "-x"] + options.flatMap { ["-o", $0] }
    if let forward { words += ["-R", "127.0.0.1:\(forward.port):\(forward.to)"] }
    if let identity = host.identity { words += ["-i", identity] }
    return words + loginOptions(for: host) + ["--", host.address, remote]
  }

  private static func loginOptions(for host: LaunchHost) -> [String] {
    var options: [String] = []
    if let user = host.user { options += ["-l", user] }
    if let port = host.port { options += ["-p", "\(port)"] }
    if let jump = host.jump { options += ["-J", jump] }
    return options
  }

  /// Prevent questions for passwords, detect a lost connection within 15 seconds, and turn off connection sharing,
  /// since the connection has to end with the process.
  private static let defaultOptions = [
    "BatchMode=yes", "ConnectTimeout=10", "ServerAliveInterval=5", "ServerAliveCountMax=3", "LogLevel=ERROR",
    "ControlMaster=no", "ControlPath=none",
  ]

  /// The reason why an ssh process has exited: the last error message of ssh or the remote command, with a fix if one
  /// is known.
  static func failure(_ status: ExitStatus, _ errors: String, _ host: LaunchHost) -> String {
    let lines = RemoteShell.errorLines(in: errors).map { String($0).sanitized() }
    guard let last = lines.last(where: { !$0.allSatisfy(\.isWhitespace) }) else {
      // ssh exits with 255 if its connection is lost, and the agent with 0 if its standard input ends.
      let isConnectionLost = status == .exited(0) || status == .exited(255)
      return isConnectionLost ? "the connection was lost" : "ended with \(status.description)"
    }
    // The host has another key than before. ssh explains the danger and the fix in several lines.
    if let warning = lines.firstIndex(where: { $0.hasPrefix("@ ") && $0.contains("WARNING") }) {
      let text = lines[warning...].map { $0.trimmingCharacters(in: CharacterSet(charactersIn: "@ ")) }
      return text.filter { !$0.isEmpty }.joined(separator: " ")
    }
    if last.contains("Host key verification failed") {
      let command = (["ssh"] + loginOptions(for: host) + [host.address]).joined(separator: " ")
      return "\(last) Connect once with `\(command)` and accept its key"
    }
    if last.contains("Permission denied (") {
      return "\(last) Set up login without a password, for example with ssh-copy-id"
    }
    return last
  }

  static func needsUserAction(_ errors: String) -> Bool {
    let text = RemoteShell.errorLines(in: errors).joined(separator: "\n")
    return ["Host key verification failed", "Permission denied (", missingKey].contains(where: text.contains)
  }

  /// The beginning of the error for a host whose key was revoked.
  static let missingKey = "no valid key"
}

/// Splits a stream of bytes into lines.
package struct LineBuffer {
  private var bytes = Data()
  private let limit: Int

  package init(limit: Int) {
    self.limit = limit
  }

  /// Reads the available data from a file. Returns `false` at the end of the file or after an error.
  mutating func fill(from descriptor: Int32) throws -> Bool {
    var chunk = [UInt8](repeating: 0, count: 65_536)
    let count = read(descriptor, &chunk, chunk.count)
    if count < 0 { return errno == EINTR || errno == EAGAIN }
    try append(chunk[..<count])
    return count > 0
  }

  package mutating func append(_ newBytes: some Sequence<UInt8>) throws {
    bytes.append(contentsOf: newBytes)
    guard bytes.count <= limit || bytes.contains(UInt8(ascii: "\n")) else { throw lineTooLong }
  }

  package mutating func next() throws -> Data? {
    guard let end = bytes.firstIndex(of: UInt8(ascii: "\n")) else { return nil }
    defer { bytes = Data(bytes[(end + 1)...]) }
    guard end <= limit else { throw lineTooLong }
    return Data(bytes[..<end])
  }

  private var lineTooLong: HeatsweepError {
    HeatsweepError("expected lines of at most \(limit) bytes, found a longer line")
  }
}
