import Files
import Foundation

/// Gives the ssh processes that connect to jump hosts the options of heatsweep's own ones.
///
/// ssh passes none of its options on to a `ProxyJump` or a `ProxyCommand`, which would then ask for passwords, or
/// become a master that other logins of the user depend on. But it runs both through `$SHELL`, at any depth. So it gets
/// a shell that adds the options, while the user's configuration still decides the route.
enum JumpHostShell {
  private static let options = SSHCommand.defaultOptions.map { "-o \($0)" }
    .joined(separator: " ")

  /// `shell` handles a command that starts with any path of ssh, and `ssh` is found by scripts that call it later.
  /// These may enter a password through a terminal of their own, as `sshpass` does, or through `SSH_ASKPASS`.
  private static let scripts = [
    "shell": """
    #!/bin/sh
    command=$(printf %s "$2" | sed -E '1s|^exec +([^ ]*/)?ssh |&\(options) |')
    PATH=${0%/*}:$PATH
    exec "$HEATSWEEP_USER_SHELL" -c "$command"

    """,
    "ssh": """
    #!/bin/sh
    PATH=$HEATSWEEP_USER_PATH
    batch=yes
    if test "$SSH_ASKPASS_REQUIRE" = force || (: </dev/tty) 2>/dev/null; then batch=no; fi
    exec ssh -o BatchMode=$batch \(options) "$@"

    """,
  ]

  /// Writes the scripts if necessary, and returns the variables with which ssh uses them. There are none if no
  /// directory of the user can hold programs.
  static func environment() -> [String: String] {
    let current = ProcessInfo.processInfo.environment
    let version = sha256(scripts.values.sorted().joined().utf8).prefix(16)
    let runtime = current["XDG_RUNTIME_DIR"].map { URL(filePath: $0).appending(path: "heatsweep") }
    let folders = [UserDirectory.state, runtime].compactMap { $0?.appending(path: "ssh/\(version)") }
    guard let folder = folders.first(where: install) else { return [:] }
    return [
      "SHELL": folder.appending(path: "shell").path,
      "HEATSWEEP_USER_SHELL": current["SHELL"].flatMap { $0.isEmpty ? nil : $0 } ?? "/bin/sh",
      "HEATSWEEP_USER_PATH": current["PATH"] ?? "/usr/bin:/bin",
    ]
  }

  /// Returns whether the scripts are in a folder and can run, which a file system with `noexec` prevents.
  private static func install(in folder: URL) -> Bool {
    try? folder.makeDirectory()
    return scripts.allSatisfy { name, text in
      let file = folder.appending(path: name)
      if file.fileStatus == nil { try? DurableFile.write(Data(text.utf8), to: file.path, mode: 0o700) }
      return access(file.path, X_OK) == 0
    }
  }
}
