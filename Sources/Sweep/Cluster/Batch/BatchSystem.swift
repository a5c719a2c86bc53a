import Foundation

/// A system that runs the coordinator and the workers of a study as jobs.
package enum BatchSystem: String, Codable, Sendable, CaseIterable {
  case slurm, kubernetes

  package var name: String { rawValue.capitalized }

  /// The folder of the last submission in an output directory, which exists until the study is launched in another way.
  package var folderName: String { "\(rawValue)-jobs" }

  /// The time between two queries. The system serves all users of a cluster.
  package var queryInterval: Duration { self == .slurm ? .seconds(10) : KubernetesTiming.queryInterval }

  /// Returns the jobs of a directory's last launch; `nil` unless that was on a batch system.
  package static func submittedJobs(of directory: URL) -> (any BatchJobs)? {
    let candidates: [any BatchJobs] = [KubernetesJobs(directory: directory), SlurmJobs(directory: directory)]
    return candidates.first { $0.isSubmitted }
  }
}
