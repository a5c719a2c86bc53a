/// Command lines for OpenSSH's client.
package enum SSHCommand {
  /// - Parameter forward: a port on the host's loopback interface, and its forwarding target on this machine.
  package static func arguments(
    for host: HostSettings, remote: String, forward: (port: Int, to: String)? = nil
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

  static func loginOptions(for host: HostSettings) -> [String] {
    var options: [String] = []
    if let user = host.user { options += ["-l", user] }
    if let port = host.port { options += ["-p", "\(port)"] }
    if let jump = host.jump { options += ["-J", jump] }
    return options
  }

  /// The options that disable password prompts, detect a lost connection within 15 seconds, and turn off connection
  /// sharing, since the connection has to end with the process.
  private static let defaultOptions = [
    "BatchMode=yes", "ConnectTimeout=10", "ServerAliveInterval=5", "ServerAliveCountMax=3", "LogLevel=ERROR",
    "ControlMaster=no", "ControlPath=none",
  ]
}
