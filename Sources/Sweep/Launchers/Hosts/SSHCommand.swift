/// Command lines for OpenSSH's client. They use a running `ControlMaster` of the host, but never start or end one.
package enum SSHCommand {
  /// Returns the command line that runs a command on a host. The host `local` gets a plain shell, and no tunnel.
  package static func arguments(for host: HostSettings, remoteCommand: String, tunnel: SSHTunnel? = nil) -> [String] {
    guard !host.isLocal else { return ["/bin/sh", "-c", remoteCommand] }
    var options = defaultOptions
    if host.identity != nil { options.append("IdentitiesOnly=yes") }
    // No terminal (-T), and no forwarding of ssh-agent (-a) or X11 (-x).
    var words = ["-T", "-a", "-x"] + options.flatMap { ["-o", $0] }
    if let identity = host.identity { words += ["-i", identity] }
    words += loginOptions(for: host) + ["--", host.address, remoteCommand]
    guard let tunnel else { return ["ssh"] + withoutForwardings + words }
    return ["/bin/sh", "-c", tunnelScript, tunnel.forwarding] + words
  }

  private static let withoutForwardings = ["-o", "ClearAllForwardings=yes", "-o", "LogLevel=ERROR"]

  /// A script that runs ssh with the arguments `$@` and the remote forwarding `$0`. End it with SIGTERM to its group.
  ///
  /// A master keeps a forwarding until it is cancelled. The requests to it are made without the user's configuration,
  /// since they would also add and cancel the forwardings in there.
  ///
  /// Without a master, ssh cannot leave out only the user's forwardings, whose ports may be taken. So a failed
  /// forwarding does not end it, and the caller has to look for `SSHTunnel.refusal`.
  private static let tunnelScript = """
    socket=$(ssh -G "$@" </dev/null 2>/dev/null | sed -n 's/%/%%/g; s/^controlpath //p')
    control() { timeout 3 ssh -F /dev/null -S "$socket" -O "$@" master </dev/null; }
    if test -z "$socket" || ! control check 2>/dev/null; then
      exec ssh -S none -o ClearAllForwardings=no -o ExitOnForwardFailure=no -o LogLevel=INFO -R "$0" "$@"
    fi
    trap 'control cancel -R "$0" 2>/dev/null' EXIT
    trap 'exit 255' TERM PIPE
    control forward -R "$0" && ssh \(withoutForwardings.joined(separator: " ")) "$@"
    """

  static func loginOptions(for host: HostSettings) -> [String] {
    var options: [String] = []
    if let user = host.user { options += ["-l", user] }
    if let port = host.port { options += ["-p", "\(port)"] }
    if let jump = host.jump { options += ["-J", jump] }
    return options
  }

  /// The options that disable password prompts, detect a lost connection within 15 seconds, and override the settings
  /// that users make for their interactive logins.
  private static let defaultOptions = [
    "BatchMode=yes", "ConnectTimeout=10", "ServerAliveInterval=5", "ServerAliveCountMax=3", "ControlMaster=no",
    "RemoteCommand=none",
  ]
}
