import Cluster
import Foundation
import StudyRuns

/// Reads the status of a study, with what follows from its launch: the command that resumes it, and its Slurm jobs.
struct StatusReader {
  private let directory: URL
  private let slurm: SlurmWatch

  init(directory: URL) {
    self.directory = directory
    slurm = SlurmWatch(directory: directory)
  }

  func status() throws -> StudyStatus {
    var status = try slurm.status { try StudyDirectory.status(of: directory) }
    if StoredLaunch.exists(in: directory) { status.resumeCommand = Launch.resumeCommand(for: directory) }
    return status
  }
}
