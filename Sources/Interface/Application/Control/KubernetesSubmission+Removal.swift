import Files
import Foundation
import Launchers

extension KubernetesSubmission {
  /// Deletes a study on Kubernetes without fetching its results, and discards its submission records on this machine.
  /// - Parameters:
  ///   - study: the name of the study on Kubernetes, or its output directory.
  ///   - confirm: asks the user a question, and returns whether they agree.
  package static func remove(_ study: String, confirm: (String) throws -> Bool) throws -> KubernetesSubmission {
    // The directory that the user names differs from the one that the cluster knows if it was moved or copied.
    var directories = isName(study) ? [] : [KubernetesJobs(directory: URL(filePath: study))]
    let found = try directories.isEmpty ? KubernetesInventory().submission(named: study) : directories[0].submission
    guard let submission = found else {
      throw HeatsweepError("\(study): expected a study on Kubernetes; see 'heatsweep list'")
    }
    try submission.remove { submittedPath in
      if let submittedPath { directories.append(KubernetesJobs(directory: URL(filePath: submittedPath))) }
      guard !directories.isEmpty else {
        throw HeatsweepError("\(study): is not in \(submission.kubectl); see 'heatsweep list'")
      }
      guard try confirm(submission.removalQuestion(submittedPath: submittedPath)) else {
        throw HeatsweepError("\(submission.name): nothing was deleted; to delete it, answer yes")
      }
    }
    for jobs in directories {
      try jobs.discardRecord(of: submission)
    }
    return submission
  }

  /// - Parameter submittedPath: the output directory according to the cluster; `nil` if the study is not there.
  private func removalQuestion(submittedPath: String?) -> String {
    guard let submittedPath else { return "\(name) is not in \(kubectl). Give up all results that were not fetched?" }
    return "Delete \(name) (\(submittedPath)) in \(kubectl), with all results that were not fetched?"
  }
}
