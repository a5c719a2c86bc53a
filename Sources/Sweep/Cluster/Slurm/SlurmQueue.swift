import Coordination
import Documents
import Foundation

/// The jobs of a study in Slurm's queue.
package struct SlurmQueue: Codable, Sendable, Equatable {
  package enum Role: String, Codable, Sendable, CaseIterable {
    case coordinator, workers
  }

  /// A job, or the tasks of a job array that are in the same state.
  package struct Entry: Codable, Sendable, Hashable {
    package var role: Role
    package var job: String

    /// Slurm's name for the state, in lower case, such as `pending`.
    package var state: String

    /// Slurm's reason for the state, such as `Resources`; `nil` if it gives none.
    package var reason: String?

    /// The node of the coordinator; `nil` for workers, and unless it has one.
    package var node: String?

    package var count = 0
  }

  /// The fields that `squeue` has to print for each task: the job's name, its ID, state, nodes and reason.
  static let format = "%j|%F|%T|%N|%r"

  package private(set) var entries: [Entry] = []

  /// The reason why Slurm could not be asked; `nil` if it has answered.
  package private(set) var error: String?

  /// - Parameter output: lines in `format`. A job's name ends with its role. Other lines are ignored.
  package init(squeueOutput output: String) {
    var tasks: [Entry] = []
    for line in output.split(separator: "\n") {
      let fields = line.split(separator: "|", maxSplits: 4, omittingEmptySubsequences: false).map(String.init)
      guard fields.count == 5, let role = Role.allCases.first(where: { fields[0].hasSuffix($0.rawValue) })
      else { continue }
      tasks.append(
        Entry(
          role: role, job: fields[1], state: fields[2].lowercased(), reason: fields[4] == "None" ? nil : fields[4],
          node: role == .coordinator && !fields[3].isEmpty ? fields[3] : nil))
    }
    entries = tasks.uniqued().map { task in
      var entry = task
      entry.count = tasks.count { $0 == task }
      return entry
    }
    entries.sort { ($0.role.rawValue, $1.state, $0.reason ?? "") < ($1.role.rawValue, $0.state, $1.reason ?? "") }
  }

  package init(error: String) {
    self.error = error
  }

  package func contains(_ role: Role) -> Bool {
    entries.contains { $0.role == role }
  }

  /// A line per job, such as `Slurm: workers, job 13: 3 running, 17 pending (Resources)`.
  package var lines: [String] {
    if let error { return ["Slurm: the queue is unknown: \(error)"] }
    guard !entries.isEmpty else { return ["Slurm: no job of the study is in the queue"] }
    return Role.allCases.compactMap(line)
  }

  /// Returns `nil` if no job has this role.
  func line(for role: Role) -> String? {
    let entries = entries.filter { $0.role == role }
    guard !entries.isEmpty else { return nil }
    let states = entries.map { entry in
      var text = role == .workers ? "\(entry.count) \(entry.state)" : entry.state
      if let node = entry.node { text += " on \(node)" }
      if let reason = entry.reason { text += " (\(reason))" }
      return text
    }
    let jobs = entries.map(\.job).uniqued().joined(separator: ", ")
    return "Slurm: \(role.rawValue), job \(jobs): \(states.joined(separator: ", "))".sanitized(maxLength: 1000)
  }
}
