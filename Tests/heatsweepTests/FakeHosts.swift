import Foundation
import Testing

/// Hosts of `heatsweep run --hosts` on this machine, which are reached through a fake `ssh`.
enum FakeHosts {
  /// The host name is the second to last argument, the remote command the last one. The hosts `here` and `noisy` can
  /// run workers. So can `full`, unless the sandbox contains a file `disk-is-full`, and `desktop`, unless it contains
  /// a file `logins-fail`. The latter needs root, and has the folder `desktop-tmp` of the sandbox as its `/tmp`.
  private static let ssh = """
    #!/bin/sh
    for word; do before=$last; last=$word; done
    export SSH_CONNECTION="127.0.0.1 50000 127.0.0.1 22"
    case $before in
      here) exec /bin/sh -c "$last" ;;
      noisy) echo "welcome!"; echo "{}"; exec /bin/sh -c "$last" ;;
      full)
        test -e "$TMPDIR/disk-is-full" || exec /bin/sh -c "$last"
        /bin/sh -c "$last" | sed "s|^heatsweep-host free .*|heatsweep-host free disk 1000000 999000 1000 99% /home|" ;;
      desktop)
        test ! -e "$TMPDIR/logins-fail" || { echo "ssh: the ticket has expired" >&2; exit 255; }
        exec unshare --mount /bin/sh -ec '
          for path in "$TMPDIR" "\(directory.path)"; do
            case $path in /tmp/*) mkdir -p "$0${path#/tmp}"; mount --bind "$path" "$0${path#/tmp}" ;; esac
          done
          mount --rbind "$0" /tmp
          exec /bin/sh -c "$1"' "$TMPDIR/desktop-tmp" "$last" ;;
      down) echo "ssh: connect to host down port 22: No route to host" >&2; exit 255 ;;
      refuses) echo "alice@refuses: Permission denied (publickey)." >&2; exit 255 ;;
      unknown) echo "Host key verification failed." >&2; exit 255 ;;
      old) /bin/sh -c "$last" | sed -e "s/glibc glibc .*/glibc glibc 2.5/" -e "s/avx2//" ;;
      silent) exit 0 ;;
      babbles) case $last in *heatsweep-agent) head -c 300000 /dev/zero | tr "\\\\0" x; sleep 60 ;; *) exec /bin/sh -c \
    "$last" ;; esac ;;
    esac
    """

  /// A shared directory for the hosts of all tests, so that the program is copied only once.
  static let directory: URL = {
    atexit { try? FileManager.default.removeItem(at: FakeHosts.directory) }
    return FileManager.default.temporaryDirectory.appending(path: "heatsweep-hosts-\(getpid())")
  }()

  /// Puts the program into `directory`, without compressing it, which would take most of the time.
  static let programCopy = Result {
    let (sandbox, environment) = try FakeHosts.sandbox(hosts: "  - {host: here, device: cpu}")
    try sandbox.write(SmallStudy.text(arms: ["{name: a}"], trials: 1), to: "tiny.yaml")
    let run = try sandbox.start(FakeHosts.arguments, environment: environment)
    try #require(try run.waitForExit() == 0, "\(run.errors)")
  }

  static let arguments = ["run", "tiny.yaml", "--hosts", "hosts.yaml", "--output", "output"]

  /// A sandbox with the fake `ssh` and a host file, and the environment in which a launch uses them.
  /// - Parameters:
  ///   - hosts: the items of the list `hosts`.
  ///   - isIsolated: whether the hosts use the directory `host` of the sandbox instead of the shared one.
  ///   - tinyStudy: the text of `tiny.yaml`.
  static func sandbox(
    hosts: String, isIsolated: Bool = false, tinyStudy: String = TinyStudy.text
  ) throws -> (StudySandbox, [String: String]) {
    let sandbox = try StudySandbox(tinyStudy: tinyStudy)
    let programs = sandbox.root.appending(path: "programs")
    try FileManager.default.createDirectory(at: programs, withIntermediateDirectories: true)
    // Compressing the program would take most of the time of these tests.
    for (name, script) in [("ssh", ssh), ("gzip", "#!/bin/sh\nexec cat\n")] {
      try sandbox.write(script, to: "programs/\(name)")
      try FileManager.default.setAttributes(
        [.posixPermissions: 0o755], ofItemAtPath: programs.appending(path: name).path)
    }
    try writeHostFile(hosts, in: sandbox, isIsolated: isIsolated)
    let path = ProcessInfo.processInfo.environment["PATH"] ?? ""
    return (sandbox, ["PATH": "\(programs.path):\(path)"])
  }

  /// Writes the host file. The items of its list begin in line 4.
  static func writeHostFile(_ hosts: String, in sandbox: StudySandbox, isIsolated: Bool = false) throws {
    try sandbox.write(
      """
      directory: \(isIsolated ? sandbox.root.appending(path: "host").path : directory.path)
      workers: 1
      hosts:
      \(hosts)
      """, to: "hosts.yaml")
  }
}
