import Cluster

extension BatchQueue {
  /// The fields that `squeue` has to print for each task: the job's name, its ID, state, nodes and reason.
  static let squeueFormat = "%j|%F|%T|%N|%r"

  /// - Parameter output: lines in `squeueFormat`. A job's name ends with its role. Other lines are ignored.
  package init(squeueOutput output: String) {
    let tasks = output.split(separator: "\n").compactMap { line -> Entry? in
      let fields = line.split(separator: "|", maxSplits: 4, omittingEmptySubsequences: false).map(String.init)
      guard fields.count == 5, let role = Role.allCases.first(where: { fields[0].hasSuffix($0.rawValue) })
      else { return nil }
      return Entry(
        role: role, job: fields[1], state: fields[2].lowercased(), reason: fields[4] == "None" ? nil : fields[4],
        node: role == .coordinator && !fields[3].isEmpty ? fields[3] : nil)
    }
    self.init(.slurm, tasks: tasks)
  }
}
