/// Command lines for OpenSSH's client.
package enum SSHCommand {
  /// Returns the command line that runs a command on a host. The host `local` gets a plain shell, and no tunnel.
  package static func arguments(for host: HostSettings, remoteCommand: String, tunnel: SSHTunnel? = nil) -> [String] {
    guard !host.isLocal else { return ["/bin/sh", "-c", remoteCommand] }
    var options = defaultOptions
    options.append(tunnel == nil ? "ClearAllForwardings=yes" : "ExitOnForwardFailure=yes")
    if host.identity != nil { options.append("IdentitiesOnly=yes") }
    // No terminal (-T), and no forwarding of ssh-agent (-a) or X11 (-x).
    var words = ["ssh", "-T", "-a", "-x"] + options.flatMap { ["-o", $0] }
    if let tunnel { words += ["-R", "127.0.0.1:\(tunnel.remotePort):\(tunnel.target)"] }
    if let identity = host.identity { words += ["-i", identity] }
    return words + loginOptions(for: host) + ["--", host.address, remoteCommand]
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
