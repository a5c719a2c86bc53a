import Coordination
import Documents

/// The jobs of a study in the queue of a batch system.
package struct BatchQueue: Codable, Sendable, Equatable {
  package enum Role: String, Codable, Sendable, CaseIterable {
    case coordinator, workers
  }

  /// A job, or the tasks or pods of a job that are in the same state.
  package struct Entry: Codable, Sendable, Hashable {
    package var role: Role
    package var job: String

    /// The system's name for the state, in lower case, such as `pending`.
    package var state: String

    /// The system's reason for the state, such as `Resources`; `nil` if it gives none.
    package var reason: String?

    /// The node of the coordinator; `nil` for workers, and unless it has one.
    package var node: String?

    package var count = 0

    package init(role: Role, job: String, state: String, reason: String? = nil, node: String? = nil) {
      self.role = role
      self.job = job
      self.state = state
      self.reason = reason
      self.node = node
    }
  }

  package let system: BatchSystem
  package private(set) var entries: [Entry] = []

  /// The reason why the system could not be asked; `nil` if it has answered.
  package private(set) var error: String?

  /// What the study waits for, and the command that helps; `nil` if there is nothing to add to the entries.
  package var advice: String?

  /// Whether a Kubernetes coordinator has started, and its workers are neither suspended nor blocked. Not encoded.
  package var canTrain = false

  private enum CodingKeys: CodingKey {
    case system, entries, error, advice
  }

  /// - Parameter tasks: an entry for each task or pod.
  package init(_ system: BatchSystem, tasks: [Entry]) {
    self.system = system
    entries = tasks.uniqued().map { task in
      var entry = task
      entry.count = tasks.count { $0 == task }
      return entry
    }
    entries.sort { ($0.role.rawValue, $1.state, $0.reason ?? "") < ($1.role.rawValue, $0.state, $1.reason ?? "") }
  }

  package init(_ system: BatchSystem, error: String) {
    self.system = system
    self.error = error
  }

  /// Returns the most frequent reason for which workers have failed; `nil` if fewer than `count` have.
  package func failure(ofWorkers count: Int) -> String? {
    let failed = entries.filter { $0.role == .workers && $0.state == "failed" }
    guard failed.reduce(0, { $0 + $1.count }) >= count else { return nil }
    return failed.max { $0.count < $1.count }?.reason
  }

  /// Whether the system has answered that no job is left.
  package var isEmpty: Bool { entries.isEmpty && error == nil }

  package func contains(_ role: Role) -> Bool {
    entries.contains { $0.role == role }
  }

  /// A line per job, such as `Slurm: workers, job 13: 3 running, 17 pending (Resources)`.
  package var lines: [String] {
    if let error { return ["\(system.name): the queue is unknown: \(error)"] }
    guard !entries.isEmpty else { return ["\(system.name): no job of the study is in the queue"] }
    return Role.allCases.compactMap(line)
  }

  /// Returns `nil` if no job has this role.
  package func line(for role: Role) -> String? {
    let entries = entries.filter { $0.role == role }
    guard !entries.isEmpty else { return nil }
    let states = entries.map { entry in
      var text = role == .workers ? "\(entry.count) \(entry.state)" : entry.state
      if let node = entry.node { text += " on \(node)" }
      if let reason = entry.reason { text += " (\(reason))" }
      return text
    }
    let jobs = entries.map(\.job).uniqued().joined(separator: ", ")
    return "\(system.name): \(role.rawValue), job \(jobs): \(states.joined(separator: ", "))".sanitized(maxLength: 1000)
  }
}
