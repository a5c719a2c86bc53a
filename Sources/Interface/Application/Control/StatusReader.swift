import Cluster
import Foundation
import Launchers
import StudyRuns

/// Reads the status of a study, with what follows from its launch: the command that resumes it, and its batch jobs.
package struct StatusReader {
  private let directory: URL
  private let watch: BatchWatch
  private let fetchesResults: Bool

  /// - Parameter fetchesResults: whether a study that has ended on Kubernetes is moved back into the directory.
  package init(directory: URL, fetchesResults: Bool = true) {
    self.directory = directory
    self.fetchesResults = fetchesResults
    watch = BatchWatch(directory: directory)
  }

  package func status() throws -> StudyStatus {
    var status = try watch.status { try StudyDirectory.status(of: directory) }
    if fetchesResults, status.queue?.isEmpty == true, KubernetesJobs(directory: directory).isUnattended {
      do {
        try KubernetesSession.fetchIfEnded(directory)
      } catch is KubernetesError {
        // The status says what the results wait for.
      }
      watch.reset()
      status = try watch.status { try StudyDirectory.status(of: directory) }
    }
    if StoredLaunch.exists(in: directory) { status.resumeCommand = Launch.resumeCommand(for: directory) }
    return status
  }
}
