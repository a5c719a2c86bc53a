import Files
import Foundation

package enum ExitStatus: Equatable {
  case exited(Int32)
  case signalled(Int32)

  /// The signals that errors in the program itself cause.
  package static let crashSignals = [SIGSEGV, SIGBUS, SIGILL, SIGTRAP, SIGFPE, SIGABRT, SIGSYS]

  fileprivate init(waitStatus status: Int32) {
    let signal = status & 0x7F
    self = signal == 0 ? .exited((status >> 8) & 0xFF) : .signalled(signal)
  }

  package var isCrash: Bool { Self.crashSignals.contains { self == .signalled($0) } }

  package var description: String {
    switch self {
    case .exited(let code): "exit code \(code)"
    case .signalled(let signal): "signal \(signal) (\(String(cString: strsignal(signal))))"
    }
  }
}

/// Starts child processes and returns their exit status.
package enum ChildProcess {
  /// File descriptors, which remain open in this process.
  package typealias Streams = (input: Int32, output: Int32, errors: Int32)

  /// Starts a program in a process group of its own, so that Ctrl-C in the terminal does not signal it.
  /// - Parameters:
  ///   - command: the program's path, or its name on the PATH, and its arguments.
  ///   - standardInput: `nil` for `/dev/null`.
  ///   - environment: variables in addition to the environment of this process.
  ///   - log: a file that the output is appended to.
  package static func spawn(
    command: [String], standardInput: Int32? = nil, environment: [String: String] = [:], log: String,
    startsNewSession: Bool = false
  ) throws -> pid_t {
    let output = open(log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o644)
    guard output >= 0 else {
      throw HeatsweepError("\(log): cannot open the log file: \(String(cString: strerror(errno)))")
    }
    defer { close(output) }
    let devNull = open("/dev/null", O_RDONLY | O_CLOEXEC)
    defer { close(devNull) }
    return try spawn(
      command: command, streams: (input: standardInput ?? devNull, output: output, errors: output),
      environment: environment, startsNewSession: startsNewSession)
  }

  /// This process's own program is started from the running image, since another build may have replaced the file.
  /// - Parameter joinsProcessGroup: whether the child stays in this process's group, and so may read from the terminal.
  package static func spawn(
    command: [String], streams: Streams, environment additions: [String: String] = [:], startsNewSession: Bool = false,
    joinsProcessGroup: Bool = false
  ) throws -> pid_t {
    var actions = posix_spawn_file_actions_t()
    posix_spawn_file_actions_init(&actions)
    defer { posix_spawn_file_actions_destroy(&actions) }
    posix_spawn_file_actions_adddup2(&actions, streams.input, 0)
    posix_spawn_file_actions_adddup2(&actions, streams.output, 1)
    posix_spawn_file_actions_adddup2(&actions, streams.errors, 2)
    var attributes = posix_spawnattr_t()
    posix_spawnattr_init(&attributes)
    defer { posix_spawnattr_destroy(&attributes) }
    posix_spawnattr_setpgroup(&attributes, joinsProcessGroup ? getpgrp() : 0)
    // Without an empty mask, the child would inherit the signals that this thread blocks.
    var noSignals = sigset_t()
    sigemptyset(&noSignals)
    posix_spawnattr_setsigmask(&attributes, &noSignals)
    // A new session includes a new process group.
    let group = startsNewSession ? setSession : Int32(POSIX_SPAWN_SETPGROUP)
    posix_spawnattr_setflags(&attributes, Int16(group | Int32(POSIX_SPAWN_SETSIGMASK)))

    var arguments: [UnsafeMutablePointer<CChar>?] = command.map { strdup($0) }
    var environment: [UnsafeMutablePointer<CChar>?] = ProcessInfo.processInfo.environment
      .merging(["SWIFT_BACKTRACE": backtraceOptions]) { current, _ in current }
      .merging(additions) { _, addition in addition }
      .map { strdup("\($0.key)=\($0.value)") }
    defer {
      for text in arguments + environment {
        free(text)
      }
    }
    arguments.append(nil)
    environment.append(nil)
    var process: pid_t = 0
    let program = command[0] == CurrentExecutable.path ? "/proc/\(getpid())/exe" : command[0]
    let code = posix_spawnp(&process, program, &actions, &attributes, arguments, environment)
    guard code == 0 else { throw HeatsweepError("cannot start \(command[0]): \(String(cString: strerror(code)))") }
    return process
  }

  /// POSIX_SPAWN_SETSID, which spawn.h defines only with _GNU_SOURCE.
  private static let setSession: Int32 = 0x80

  /// Makes the Swift runtime's crash reports short enough for the end of a log. Packages do not have the program that
  /// writes them, which the runtime would warn about at each start.
  private static let backtraceOptions =
    "warnings=suppressed,enable=yes,interactive=no,color=no,threads=crashed,registers=none,images=none,limit=8,top=2"

  /// Returns the exit status; `nil` if the process is still running, or if its exit status was returned before.
  package static func exitStatus(of process: pid_t) -> ExitStatus? {
    var status: Int32 = 0
    guard waitpid(process, &status, WNOHANG) == process else { return nil }
    return ExitStatus(waitStatus: status)
  }

  /// Waits until a child process has exited.
  package static func wait(for process: pid_t) -> ExitStatus {
    var status: Int32 = 0
    while waitpid(process, &status, 0) < 0, errno == EINTR {}
    return ExitStatus(waitStatus: status)
  }
}

/// The last lines of a log file.
package enum LogTail {
  /// Returns the size of a log in bytes; 0 if it does not exist.
  package static func size(of path: String) -> UInt64 {
    (try? FileHandle(forReadingAtPath: path)?.seekToEnd()) ?? 0
  }

  /// - Parameter start: the offset in bytes before which nothing is read.
  package static func lines(of path: String, from start: UInt64 = 0, count: Int = 30) -> [String] {
    guard let file = FileHandle(forReadingAtPath: path), let size = try? file.seekToEnd() else { return [] }
    try? file.seek(toOffset: max(start, size > 8192 ? size - 8192 : 0))
    let bytes = (try? file.readToEnd()) ?? Data()
    let lines = String(decoding: bytes, as: UTF8.self).split(whereSeparator: \.isNewline)
    return lines.suffix(count).map { line in
      String(line.unicodeScalars.map { $0.properties.generalCategory == .control ? " " : Character($0) })
    }
  }

  /// The message of the Swift runtime before the backtrace of the last crash, such as `failed to allocate 1024 bytes`.
  package static func fatalError(in lines: [String]) -> String? {
    let last = lines.last { $0.contains("Fatal error: ") } ?? ""
    return last.firstRange(of: "Fatal error: ").map { String(last[$0.upperBound...]) }
  }
}
