import Cluster

extension BatchQueue {
  /// The fields that `squeue` has to print for each task: the job's name, the job array ID, state, nodes and reason.
  static let squeueFormat = "%j|%F|%T|%N|%r"

  /// - Parameter output: lines in `squeueFormat`. A job's name ends with its role. Other lines are ignored.
  package init(squeueOutput output: String) {
    let tasks = output.split(separator: "\n").compactMap { line -> Entry? in
      let fields = line.split(separator: "|", maxSplits: 4, omittingEmptySubsequences: false).map(String.init)
      guard fields.count == 5 else { return nil }
      let (name, job, state, nodes, reason) = (fields[0], fields[1], fields[2], fields[3], fields[4])
      guard let role = Role.allCases.first(where: { name.hasSuffix($0.rawValue) }) else { return nil }
      return Entry(
        role: role, job: job, state: state.lowercased(), reason: reason == "None" ? nil : reason,
        node: role == .coordinator && !nodes.isEmpty ? nodes : nil)
    }
    self.init(.slurm, tasks: tasks)
  }
}
