import Foundation
import Processes

/// The GPUs of a machine on which workers can train, as `heatsweep gpus` prints them in a line of JSON.
///
/// That is a process of its own, since a driver may crash or hang, and keeps memory of each GPU until a process ends.
package struct UsableGPUs: Codable, Equatable, Sendable {
  /// The time for importing PyTorch and testing all GPUs, in seconds.
  private static let timeLimit = 150

  package let count: Int

  /// Names the GPUs or, if there are none, the reason and the fix.
  package let description: String

  /// Whether a GPU was found that cannot be used.
  package let hasProblem: Bool

  package init(count: Int, description: String, hasProblem: Bool) {
    self.count = count
    self.description = description
    self.hasProblem = hasProblem
  }

  /// The line that tells the user on which device workers train.
  package var line: String { "training on \(count == 0 ? "the CPU: " : "")\(description)" }

  /// Reads the output of `command(program:python:)`.
  package init(output: String, status: ExitStatus) {
    let reason = "the test of the GPUs has crashed, or timed out (\(status.description)); see 'heatsweep doctor'"
    self =
      (try? JSONDecoder().decode(Self.self, from: Data((output.split(separator: "\n").last ?? "").utf8)))
      ?? UsableGPUs(count: 0, description: reason, hasProblem: true)
  }

  package static func command(program: String, python: String) -> [String] {
    ["timeout", "--kill-after=5", "\(timeLimit)", program, "gpus", "--python", python]
  }
}
