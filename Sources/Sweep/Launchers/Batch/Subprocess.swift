import Coordination
import Files
import Foundation
import Processes

/// A running command of a batch system, such as `sbatch` or `kubectl`.
final class Subprocess {
  private let name: String
  private let process: PipedProcess
  private let timeout: Duration
  private let start = ContinuousClock.now

  /// The standard output so far.
  private(set) var output = Data()

  /// Starts the command. `name` is the program's name in error messages.
  init(_ name: String, command: [String], timeout: Duration) throws {
    self.name = name
    self.timeout = timeout
    process = try PipedProcess(command)
  }

  static func isInstalled(_ name: String) -> Bool {
    let folders = ProcessInfo.processInfo.environment["PATH", default: ""].split(separator: ":")
    return folders.contains { FileManager.default.isExecutableFile(atPath: "\($0)/\(name)") }
  }

  /// Returns an error with the standard error of a failed command, in one line.
  static func error(of name: String, _ status: ExitStatus, standardError: String) -> HeatsweepError {
    // kubectl's log lines (klog's `E0131 ...`), warnings and exit notice add nothing to its error.
    let lines = standardError.split(whereSeparator: \.isNewline)
      .filter { !$0.starts(with: /[EIW]\d{4} |Warning: |command terminated with exit code 1$/) }
      .map { $0.trimmingPrefix("\(name): ").trimmingPrefix(/[Ee]rror:\s/) }
    let reason = lines.isEmpty ? "ended with \(status.description)" : lines.joined(separator: "; ")
    return HeatsweepError("\(name): \(reason.sanitized(maxLength: 1000))")
  }

  /// Returns the output of the command; `nil` while it is running.
  /// - Throws: `HeatsweepError` if the command has failed or timed out. The process is killed on deinitialization.
  func poll() throws -> String? {
    output += process.read()
    guard let status = process.exitStatus else {
      guard .now - start >= timeout else { return nil }
      throw HeatsweepError("\(name): the cluster did not answer within \(timeout.components.seconds) s")
    }
    guard status == .exited(0) else { throw Self.error(of: name, status, standardError: process.errorText) }
    return String(decoding: output, as: UTF8.self)
  }

  /// Waits for the command, and returns or throws as `poll` does.
  /// - Parameter checkCancellation: called every few milliseconds; it throws to end the wait.
  @discardableResult func wait(_ checkCancellation: () throws -> Void = {}) throws -> String {
    while true {
      if let output = try poll() { return output }
      try checkCancellation()
      usleep(5_000)
    }
  }
}
