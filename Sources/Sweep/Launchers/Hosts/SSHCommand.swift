/// Command lines for OpenSSH's client. They use a running `ControlMaster` of the host, but never start or end one that
/// the user's logins could find. `JumpHostShell` does the same for the hosts on the way.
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
  /// ssh cannot leave out only the user's forwardings, whose ports it would take away from the user. So without a
  /// master, it starts without any, as a private master that is then asked for this one. A refusal does not end it, and
  /// the caller has to look for `SSHTunnel.refusal`. The socket is in `/tmp`, since its path must be short.
  private static let tunnelScript = """
    socket=$(ssh -G "$@" </dev/null 2>/dev/null | sed -n 's/%/%%/g; s/^controlpath //p')
    control() { timeout 3 ssh -F /dev/null -S "$socket" -O "$@" master </dev/null; }
    trap 'exit 255' TERM PIPE
    if test -n "$socket" && control check 2>/dev/null; then
      trap 'control cancel -R "$0" 2>/dev/null' EXIT
      control forward -R "$0" || exit
    else
      folder=$(mktemp -d /tmp/heatsweep-ssh.XXXXXX) || exit
      trap 'rm -rf "$folder"' EXIT
      socket=$folder/master
      {
        until test -S "$socket"; do test -d "$folder" && sleep 0.05 || exit; done
        ssh -F /dev/null -S "$socket" -O forward -R "$0" master
        rm -rf "$folder"
      } >/dev/null &
      set -- -M -S "$socket" "$@"
    fi
    ssh \(withoutForwardings.joined(separator: " ")) "$@"
    """

  /// Returns the command with which the user can log in as heatsweep does, for messages.
  static func login(to host: HostSettings) -> String {
    (["ssh"] + loginOptions(for: host) + [host.address]).joined(separator: " ")
  }

  private static func loginOptions(for host: HostSettings) -> [String] {
    var options: [String] = []
    if let user = host.user { options += ["-l", user] }
    if let port = host.port { options += ["-p", "\(port)"] }
    if let jump = host.jump { options += ["-J", jump] }
    return options
  }

  /// The options that disable password prompts, detect a lost connection within 15 seconds, and override the settings
  /// that users make for their interactive logins. `ControlPersist` would also hide the errors of jump hosts.
  static let defaultOptions = [
    "BatchMode=yes", "ConnectTimeout=10", "ServerAliveInterval=5", "ServerAliveCountMax=3", "ControlMaster=no",
    "ControlPersist=no", "PermitLocalCommand=no", "RemoteCommand=none",
  ]
}
