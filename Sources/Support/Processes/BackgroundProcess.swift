import Files
import Foundation

/// A copy of this process in a session of its own, with the same arguments. It writes to the same terminal until it has
/// checked everything, so that errors reach the user, and to a log file afterwards.
package enum BackgroundProcess {
  /// The environment variable that contains the ID of the process that has started the copy. For the copy's own
  /// children, this is not their parent.
  private static let variable = "HEATSWEEP_BACKGROUND_OF"

  /// The byte that the copy writes to its standard output when it leaves the terminal.
  private static let readyByte: UInt8 = 0

  /// Whether this process is such a copy. Valid until `leaveTerminal`.
  package static var isCurrent: Bool { ProcessInfo.processInfo.environment[variable] == "\(getppid())" }

  /// Starts the copy, and waits until it leaves the terminal or exits. Returns the exit code for this process.
  package static func start() throws -> Int32 {
    hideInheritedFiles()
    let signals = try SignalPipe([SIGINT, SIGTERM])
    let output = try makePipe(isBlocking: true)
    defer { close(output.readEnd) }
    let input = open("/dev/null", O_RDONLY | O_CLOEXEC)
    defer { close(input) }
    let process = try ChildProcess.spawn(
      command: [CurrentExecutable.path] + CommandLine.arguments.dropFirst(),
      streams: (input: input, output: output.writeEnd, errors: STDERR_FILENO), environment: [variable: "\(getpid())"],
      startsNewSession: true)
    close(output.writeEnd)
    if relay(output.readEnd, of: process, signals) { return 0 }
    return switch ChildProcess.wait(for: process) {
    case .exited(let code): code
    case .signalled(let number): 128 + number
    }
  }

  /// Programs such as ssh and `flock` wait until all processes have closed the files that they have passed on.
  private static func hideInheritedFiles() {
    let names = (try? FileManager.default.contentsOfDirectory(atPath: "/proc/self/fd")) ?? []
    for descriptor in names.compactMap({ Int32($0) }) where descriptor > STDERR_FILENO {
      _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC)
    }
  }

  /// Passes on the output of the copy, and signals such as Ctrl-C to it. Returns whether it has left the terminal.
  private static func relay(_ output: Int32, of process: pid_t, _ signals: SignalPipe) -> Bool {
    var bytes = [UInt8](repeating: 0, count: 4096)
    while true {
      var entries = [output, signals.readEnd].map { pollfd(fd: $0, events: Int16(POLLIN), revents: 0) }
      poll(&entries, 2, -1)
      for number in signals.receiveSignals() {
        kill(process, number)
      }
      guard entries[0].revents != 0 else { continue }
      let count = read(output, &bytes, bytes.count)
      guard count > 0 else { return false }
      let text = bytes[..<count].prefix { $0 != readyByte }
      try? FileHandle.standardOutput.write(contentsOf: Data(text))
      if text.count < count { return true }
    }
  }

  /// Lets the process that has started this one exit. All further output is appended to a file.
  package static func leaveTerminal(log path: String) throws {
    try URL(filePath: path).deletingLastPathComponent().makeDirectory(depth: 1)
    let log = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o644)
    guard log >= 0 else { throw FileError(path: path, action: "open", code: errno) }
    defer { close(log) }
    CurrentExecutable.restoreProcessName()
    // The other process may have been killed.
    signal(SIGPIPE, SIG_IGN)
    fflush(nil)
    try? FileHandle.standardOutput.write(contentsOf: Data([readyByte]))
    dup2(log, STDOUT_FILENO)
    dup2(log, STDERR_FILENO)
  }
}
