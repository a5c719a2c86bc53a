import Coordination
import Foundation
import Processes

/// The GPUs of a machine on which workers can train, as `heatsweep gpus` prints them in a line of JSON.
///
/// That is a process of its own, since a driver may crash or hang, and keeps memory of each GPU until a process ends.
package struct UsableGPUs: Codable, Equatable, Sendable {
  /// The time for importing PyTorch and testing all GPUs, in seconds.
  package static let timeLimit = 180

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

  /// Reads the output of `heatsweep gpus`, which may come from a host that is not trusted.
  package init(output: String, status: ExitStatus) {
    let line = Data((output.split(separator: "\n").last ?? "").utf8)
    guard let gpus = try? JSONDecoder().decode(Self.self, from: line), (0...64).contains(gpus.count) else {
      let reason = "the test of the GPUs has crashed, or timed out (\(status.description)); see 'heatsweep doctor'"
      self.init(count: 0, description: reason, hasProblem: true)
      return
    }
    self.init(count: gpus.count, description: gpus.description.sanitized(maxLength: 1024), hasProblem: gpus.hasProblem)
  }

  /// The words before the program's path that limit the time of the test.
  package static let timeoutCommand = ["timeout", "--kill-after=5", "\(timeLimit)"]
}
