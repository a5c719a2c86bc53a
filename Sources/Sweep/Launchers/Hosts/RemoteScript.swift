import Files
import Foundation
import Processes

/// Scripts that run on hosts. They need a POSIX shell, GNU coreutils and findutils, `tar` and `gzip`.
///
/// ssh passes its command to the user's login shell, which may be any from csh to fish, each with its own rules for
/// quoting. So the command is always the same: it starts `/bin/sh`, which reads the script from its standard input.
/// The script is sent as one line, so every command in this file has to end with `;`, and `#` comments are not allowed.
package enum RemoteScript: String {
  case check, copy, agent

  /// The command for `ssh`. `read` consumes only one line, and leaves the rest of the input to the script.
  package var command: String { #"exec /bin/sh -c 'IFS= read -r script && eval "$script"' heatsweep-\#(rawValue)"# }

  /// Returns the script as a single line, for the command's input. The arguments must contain no line breaks.
  /// - Parameter digest: the digest of the `ProgramBundle`.
  package func script(for host: HostSettings, digest: String) -> String {
    let body =
      switch self {
      case .check: Self.checkScript
      case .copy: Self.copyScript
      case .agent: Self.agentScript
      }
    let variables = "dir=\(host.directory.shellWord) digest=\(digest.shellWord);"
    let lines = "\(variables)\n\(Self.prologue)\n\(body)".split(separator: "\n")
    return lines.map { $0.drop(while: \.isWhitespace) }.joined(separator: " ")
  }

  /// The start of each script. The user's login scripts may have printed half a line, or changed the directory.
  private static let prologue = """
    echo;
    { echo; echo \(linePrefix); } >&2;
    unset CDPATH;
    cd 2>/dev/null;
    umask 077;
    """

  /// The first word of each line that scripts print. It is also printed to stderr, to mark where errors begin.
  static let linePrefix = "heatsweep-host"

  /// The lines of the standard error of ssh, without the output of the user's login scripts.
  static func errorLines(in errors: String) -> [Substring] {
    let lines = errors.split(whereSeparator: \.isNewline)
    return lines.firstIndex { $0 == linePrefix }.map { Array(lines[($0 + 1)...]) } ?? lines
  }

  /// Prints the values that `HostFacts` parses.
  private static let checkScript = """
    emit() { echo "\(linePrefix) $*"; };
    \(emitSystem) \(emitDirectoryAccess) \(emitFileDigests)
    emit end yes;
    """

  private static let emitSystem = """
    emit system "$(uname -s)";
    emit architecture "$(uname -m)";
    emit glibc "$(getconf GNU_LIBC_VERSION 2>/dev/null)";
    \(AvailableCores.script)
    emit cores "$cores";
    \(AvailableMemory.script)
    emit memory "$memory";
    emit instructions "$(grep -m 1 -E "^(flags|Features)" /proc/cpuinfo | cut -d : -f 2)";
    emit connection "$SSH_CONNECTION";
    command -v tar >/dev/null && command -v gzip >/dev/null && emit tar yes;
    """

  /// Writes and runs an empty script, since the file system may be read-only or mounted with `noexec`.
  private static let emitDirectoryAccess = """
    probe="$dir/.try.$$";
    if mkdir -p "$dir/programs" 2>/dev/null && echo "#!/bin/sh" 2>/dev/null >"$probe"; then
      emit writable yes;
      chmod 700 "$probe";
      "$probe" 2>/dev/null && emit executable yes;
      rm -f "$probe";
    fi;
    emit free "$(df -Pk "$dir" 2>/dev/null | tail -n 1)";
    """

  /// The file `.digests` caches the digests of the program's files. Its first line is a digest of their names, sizes,
  /// inodes and times, which shows if it is stale.
  private static let emitFileDigests = """
    if cd "$dir/programs/$digest" 2>/dev/null; then
      listing="$(find . -type f ! -name ".digests*" -exec stat -c "%n %s %i %Z" "{}" "+" | sort | b2sum -l 256)";
      if test "$listing" != "$(head -n 1 .digests 2>/dev/null)"; then
        (echo "$listing"; find . -type f ! -name ".digests*" -exec b2sum -l 256 "{}" "+") >".digests.$$"
          && mv -f ".digests.$$" .digests;
      fi;
      tail -n +2 .digests | while read -r file; do emit file "$file"; done;
    fi;
    """

  /// Extracts the bundle from standard input. Renames each file to its final path, the program last, since hosts with
  /// the same home directory may be using an existing copy.
  private static let copyScript = """
    programs="$dir/programs";
    part="$programs/$digest.part.$$";
    find "$programs" -maxdepth 1 -name "*.part.*" -mmin +60 -exec rm -rf "{}" ";" 2>/dev/null;
    mkdir -p "$part" "$programs/$digest/lib" && tar -xzf - -C "$part" && mv -f "$part"/lib/* "$programs/$digest/lib/"
      && mv -f "$part/\(ProgramBundle.programName)" "$programs/$digest/";
    status=$?;
    rm -rf "$part";
    exit $status;
    """

  /// Runs the `HostAgent`, which starts the workers. Swift's backtraces need a program that the bundle does not
  /// contain. The libraries of the bundle come first, and the user's libraries follow, since PyTorch may need them.
  ///
  /// The agent may outlive the ssh session, so it runs in the background, and the script ends with its output.
  private static let agentScript = """
    cd "$dir" || exit 1;
    export SWIFT_BACKTRACE=enable=no \(originalLibraryPath)="$LD_LIBRARY_PATH";
    export LD_LIBRARY_PATH="$PWD/programs/$digest/lib${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}";
    exec 3<&0;
    { "$PWD/programs/$digest/\(ProgramBundle.programName)" agent <&3 3<&- & } | LD_LIBRARY_PATH= cat;
    """

  /// The environment variable that holds the user's original `LD_LIBRARY_PATH` while that variable begins with the
  /// libraries of the bundle.
  private static let originalLibraryPath = "HEATSWEEP_ORIGINAL_LIBRARY_PATH"

  /// Hides the libraries of the bundle from the programs that a worker starts, such as Python. The worker itself is not
  /// affected, since its loader has read the variable already.
  package static func restoreLibraryPath() {
    guard let path = ProcessInfo.processInfo.environment[originalLibraryPath] else { return }
    if path.isEmpty {
      unsetenv("LD_LIBRARY_PATH")
    } else {
      setenv("LD_LIBRARY_PATH", path, 1)
    }
  }
}
