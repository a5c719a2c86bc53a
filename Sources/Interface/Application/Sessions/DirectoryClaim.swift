import Cluster
import Files
import Foundation

/// Keeps other `run` commands away from an output directory until the coordinator of this one has locked it.
package final class DirectoryClaim {
  private let descriptor: Int32

  /// Returns `nil` for a batch system, whose jobs may be using the directory.
  /// - Throws: `HeatsweepError` if the directory is in use.
  package init?(_ directory: URL, for launch: LaunchConfiguration) throws {
    guard ![.slurm, .kubernetes].contains(launch.settings.backend) else { return nil }
    try StudyStore.requireUnlocked(directory)
    descriptor = open(directory.path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
    // A file system that cannot lock directories still has the coordinator's lock.
    guard flock(descriptor, LOCK_EX | LOCK_NB) != 0, errno == EWOULDBLOCK else { return }
    throw HeatsweepError(
      "\(directory.path): another command is using this directory; wait until it has finished, or stop it")
  }

  deinit {
    close(descriptor)
  }

  func release() {
    flock(descriptor, LOCK_UN)
  }
}
