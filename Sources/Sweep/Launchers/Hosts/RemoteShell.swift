import Cluster
import Files
import Foundation
import Processes

/// Scripts that run on hosts. They need a POSIX shell and standard tools, and the agent also needs the program.
///
/// ssh passes its command to the account's login shell, which may be any from csh to fish, each with its own rules for
/// quoting. So the command is always the same: it starts `/bin/sh`, which reads the script from its standard input.
package enum RemoteShell: String {
  case check, copy, agent

  /// The command for `ssh`. `read` takes no more than a line, and leaves the rest of the input to the script.
  package var command: String { #"exec /bin/sh -c 'IFS= read -r script && eval "$script"' heatsweep-\#(rawValue)"# }

  /// The first line of the command's input, without its line break. The arguments contain none either.
  /// - Parameters:
  ///   - directory: this program's directory on the host, absolute or relative to the home directory.
  ///   - digest: the digest of the `ProgramBundle`.
  ///   - python: the interpreter that can import PyTorch; empty if GPUs are not used.
  package func script(directory: String, digest: String, python: String) -> String {
    let body =
      switch self {
      case .check: Self.checkScript
      case .copy: Self.copyScript
      case .agent: Self.agentScript
      }
    let arguments = [directory, digest, python].map(\.shellWord).joined(separator: " ")
    let lines = "set -- \(arguments);\n\(Self.prologue)\n\(body)".split(separator: "\n")
    return lines.map { $0.drop(while: \.isWhitespace) }.joined(separator: " ")
  }

  /// The account's startup files may have printed anything, even half a line, and may have changed the directory.
  private static let prologue = """
    echo;
    { echo; echo \(linePrefix); } >&2;
    unset CDPATH;
    cd 2>/dev/null;
    umask 077;
    """

  /// The first word of each line that scripts print, and a line by itself before their errors.
  private static let linePrefix = "heatsweep-host"

  /// The lines of the standard error of ssh, without what the account has printed before the script began.
  static func errorLines(in errors: String) -> [Substring] {
    let lines = errors.split(whereSeparator: \.isNewline)
    return lines.firstIndex { $0 == linePrefix }.map { Array(lines[($0 + 1)...]) } ?? lines
  }

  /// The environment variable that holds the account's own `LD_LIBRARY_PATH` while that variable begins with the
  /// libraries of the bundle.
  private static let accountLibraryPath = "HEATSWEEP_ACCOUNT_LIBRARY_PATH"

  /// Keeps the libraries of the bundle from the programs that a worker starts, such as Python. The worker itself is not
  /// affected, since its loader has read the variable already.
  package static func restoreLibraryPath() {
    guard let path = ProcessInfo.processInfo.environment[accountLibraryPath] else { return }
    if path.isEmpty {
      unsetenv("LD_LIBRARY_PATH")
    } else {
      setenv("LD_LIBRARY_PATH", path, 1)
    }
  }

  static func values(in output: String) -> [(name: String, value: String)] {
    output.split(whereSeparator: \.isNewline).compactMap { line in
      let parts = line.split(separator: " ", maxSplits: 2)
      guard parts.count > 1, parts[0] == linePrefix else { return nil }
      return (String(parts[1]), parts.count > 2 ? parts[2].trimmingCharacters(in: .whitespaces) : "")
    }
  }

  /// Prints the values that `HostFacts` parses. Importing PyTorch takes seconds, so it is asked only if there is the
  /// device file of a GPU, as in `GPUSearch`. The file `.digests` caches the digests of the program's files. Its first
  /// line changes with the files' names, sizes, inodes and times.
  private static let checkScript = """
    say() { echo "\(linePrefix) $*"; };
    say system "$(uname -s)";
    say architecture "$(uname -m)";
    say glibc "$(getconf GNU_LIBC_VERSION 2>/dev/null)";
    \(AvailableCores.script)
    say cores "$cores";
    say instructions "$(grep -m 1 -E "^(flags|Features)" /proc/cpuinfo | cut -d : -f 2)";
    say connection "$SSH_CONNECTION";
    if test -n "$3" && (ls /dev; ls /sys/bus/pci/drivers/xe 2>/dev/null) | grep -qE \
    "^(nvidia[0-9]+|nvhost-gpu|kfd|dxg)$|:"; then
    say gpus "$("$3" -c "import torch; print(torch.accelerator.device_count())" 2>/dev/null | tail -n 1)";
    fi;
    command -v tar >/dev/null && command -v gzip >/dev/null && say tar yes;
    try="$1/.try.$$";
    if mkdir -p "$1/programs" 2>/dev/null && echo "#!/bin/sh" 2>/dev/null >"$try"; then
    say writable yes;
    chmod 700 "$try";
    "$try" 2>/dev/null && say executable yes;
    rm -f "$try";
    fi;
    say free "$(df -Pk "$1" 2>/dev/null | tail -n 1)";
    if cd "$1/programs/$2" 2>/dev/null; then
    files="$(find . -type f ! -name ".digests*" -exec stat -c "%n %s %i %Z" "{}" "+" | sort | b2sum -l 256)";
    if test "$files" != "$(head -n 1 .digests 2>/dev/null)"; then
    (echo "$files"; find . -type f ! -name ".digests*" -exec b2sum -l 256 "{}" "+") >".digests.$$" && mv -f \
    ".digests.$$" .digests;
    fi;
    tail -n +2 .digests | while read -r file; do say file "$file"; done;
    fi;
    say end yes;
    """

  /// Extracts the bundle from standard input. Renames each file to its final path, the program last, since hosts with
  /// the same home directory may be using an existing copy.
  private static let copyScript = """
    programs="$1/programs";
    part="$programs/$2.part.$$";
    find "$programs" -maxdepth 1 -name "*.part.*" -mmin +60 -exec rm -rf "{}" ";" 2>/dev/null;
    mkdir -p "$part" "$programs/$2/lib" && tar -xzf - -C "$part"
    && mv -f "$part"/lib/* "$programs/$2/lib/" && mv -f "$part/\(ProgramBundle.programName)" "$programs/$2/";
    status=$?;
    rm -rf "$part";
    exit $status;
    """

  /// Runs the program as the host's agent. Swift's backtraces need another program, which the bundle does not contain.
  /// The libraries of the bundle come first, and the account's libraries follow, since its PyTorch may need them.
  private static let agentScript = """
    cd "$1" || exit 1;
    export SWIFT_BACKTRACE=enable=no \(accountLibraryPath)="$LD_LIBRARY_PATH";
    export LD_LIBRARY_PATH="$PWD/programs/$2/lib${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}";
    exec "$PWD/programs/$2/\(ProgramBundle.programName)" agent;
    """
}

/// Properties of a host, determined before anything is copied to it.
package struct HostFacts: Equatable {
  private var values: [String: String] = [:]
  private var fileDigests: [String: String] = [:]

  /// Parses the output of `RemoteShell.check`. Returns `nil` if it is incomplete.
  package init?(_ output: String) {
    for (name, value) in RemoteShell.values(in: output) {
      values[name] = value
      // The value has the form `DIGEST  ./PATH`, where the digest has 64 characters.
      if name == "file" { fileDigests[String(value.dropFirst(68))] = String(value.prefix(64)) }
    }
    guard values["end"] == "yes" else { return nil }
  }

  package func has(_ bundle: ProgramBundle) -> Bool {
    bundle.fileDigests.allSatisfy { fileDigests[$0] == $1 }
  }

  /// Returns the damage to the host's copy of the program; `nil` if it has no copy or an undamaged copy.
  package func damage(to bundle: ProgramBundle) -> String? {
    guard !fileDigests.isEmpty, !has(bundle) else { return nil }
    return bundle.fileDigests.keys.sorted().filter { fileDigests[$0] != bundle.fileDigests[$0] }
      .map { "\($0) \(fileDigests[$0] == nil ? "is missing" : "has changed")" }.joined(separator: ", ")
  }

  package var cores: Int { min(max(values["cores"].flatMap { Int($0) } ?? 1, 1), 1024) }

  /// The number of GPUs that PyTorch can use there; 0 if no GPU was allowed when the host was checked.
  package var gpus: Int { min(max(values["gpus"].flatMap { Int($0) } ?? 0, 0), 64) }

  package func defaultWorkers(_ host: LaunchHost) -> Int {
    // The settings may have changed since the host was checked.
    host.mayUseGPU && gpus > 0 ? gpus * host.workersPerGPU : max(1, cores / host.threads)
  }

  func share(_ host: LaunchHost) -> MachineShare {
    let isRequired = host.workers == nil
    return host.mayUseGPU && gpus > 0
      ? MachineShare(of: .gpus, capacity: defaultWorkers(host), unitsPerWorker: 1, isRequired: isRequired)
      : MachineShare(of: .cores, capacity: max(1, cores), unitsPerWorker: host.threads, isRequired: isRequired)
  }

  /// The address of this machine as seen by the host; `nil` if it is unknown or a link-local IPv6 address.
  package var clientAddress: String? {
    // Excludes link-local addresses by the `%` of their zone, as in `fe80::1%eth0`.
    guard let address = values["connection"]?.split(separator: " ").first.map(String.init),
      address.utf8.allSatisfy("0123456789abcdefABCDEF.:".utf8.contains)
    else { return nil }
    // May be an IPv4 address mapped to IPv6, such as `::ffff:10.0.0.1`.
    return address.contains(".") ? address.split(separator: ":").last.map(String.init) : address
  }

  private var freeBytes: Int? {
    // The first column in the output of `df`, the device, may contain spaces. The product may wrap around instead of
    // crashing, since the output of a host is not trusted.
    let columns = values["free"]?.split(separator: " ") ?? []
    return columns.count < 6 ? nil : Int(columns[columns.count - 3]).map { $0 &* 1024 }
  }

  /// The reasons why the host cannot run the program now, in one line; `nil` if there are none.
  package func problems(for bundle: ProgramBundle, directory: String, requiresGPU: Bool = false) -> String? {
    var problems = incompatibilities(with: bundle)
    // On another system, the other facts are not meaningful.
    guard values["system"] == "Linux", values["architecture"] == bundle.architecture else { return problems.first }
    // A host needs space for the program, checkpoints and logs; if it already has the program, only enough to start
    // workers.
    let requiredBytes = has(bundle) ? 10_000_000 : bundle.size + 200_000_000
    if let freeBytes, freeBytes < requiredBytes {
      // The free space is checked before `writable`, which is also missing if the disk is full.
      let free = freeBytes / 1_000_000
      let required = requiredBytes / 1_000_000
      problems.append("\(directory) has \(free) MB free, but \(required) MB are required")
    } else if values["writable"] != "yes" {
      problems.append("it cannot write to \(directory); set another `directory` in the host file")
    } else if values["executable"] != "yes" {
      problems.append("it cannot run programs from \(directory); set another `directory` in the host file")
    }
    if requiresGPU, gpus == 0 {
      problems.append(
        "PyTorch finds no GPU; install PyTorch there, or set `python` in the host file to its interpreter")
    }
    if !has(bundle), values["tar"] != "yes" { problems.append("it has no tar or gzip") }
    return problems.isEmpty ? nil : problems.joined(separator: "; ")
  }

  /// The reasons why the host can never run the program. All other problems may be temporary.
  package func incompatibilities(with bundle: ProgramBundle) -> [String] {
    guard values["system"] == "Linux" else {
      return ["it runs \(values["system"] ?? "another system") instead of Linux"]
    }
    guard values["architecture"] == bundle.architecture else {
      return [
        "its CPU architecture is \(values["architecture"] ?? "unknown"), but the program is for \(bundle.architecture)"
      ]
    }
    var reasons: [String] = []
    if bundle.architecture == "x86_64", let instructions = values["instructions"]?.split(separator: " ") {
      let missing = ["avx2", "fma"].filter { !instructions.contains($0[...]) }
      if !missing.isEmpty {
        reasons.append("its CPU lacks \(missing.map { $0.uppercased() }.joined(separator: " and "))")
      }
    }
    // `glibc 2.36`, or empty if the system has another C library.
    let glibc = values["glibc"]?.split(separator: " ") ?? []
    if glibc.count != 2 {
      reasons.append("it has no glibc (\(bundle.requiredGlibcVersion) or newer is required)")
    } else if glibc[1].compare(bundle.requiredGlibcVersion, options: .numeric) == .orderedAscending {
      reasons.append("it has glibc \(glibc[1]) (\(bundle.requiredGlibcVersion) or newer is required)")
    }
    return reasons
  }
}
