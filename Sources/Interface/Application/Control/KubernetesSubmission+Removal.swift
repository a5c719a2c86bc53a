import Files
import Foundation
import Launchers

extension KubernetesSubmission {
  /// Deletes a study on Kubernetes without fetching its results, and discards its submission records on this machine.
  /// - Parameters:
  ///   - study: the name of the study on Kubernetes, or its output directory.
  ///   - confirm: asks the user a question, and returns whether they agree.
  /// - Returns: the submission that was deleted.
  package static func remove(_ study: String, confirm: (String) throws -> Bool) throws -> KubernetesSubmission {
    let specifiedDirectory = isName(study) ? nil : URL(filePath: study)
    let found =
      if let specifiedDirectory {
        try KubernetesJobs(directory: specifiedDirectory).submission
      } else {
        try KubernetesInventory().submission(named: study)
      }
    guard let submission = found else {
      throw HeatsweepError("\(study): expected a study on Kubernetes; see 'heatsweep list'")
    }
    let name = submission.name
    let location = submission.kubectl.description

    // The output directory according to the cluster; `nil` if the study is no longer there.
    var originalDirectory: URL?
    try submission.remove { originalPath in
      let question: String
      if let originalPath {
        originalDirectory = URL(filePath: originalPath)
        question = "Delete \(name) (\(originalPath)) in \(location), with all results that were not fetched?"
      } else if specifiedDirectory != nil {
        question = "\(name) is not in \(location). Discard all results that were not fetched?"
      } else {
        throw HeatsweepError("\(study): is not in \(location); see 'heatsweep list'")
      }
      guard try confirm(question) else { throw HeatsweepError("\(name): cancelled; nothing was deleted") }
    }

    // The two directories differ if the study was moved or copied after its submission.
    for case let directory? in [specifiedDirectory, originalDirectory] {
      try KubernetesJobs(directory: directory).discardRecord(of: submission)
    }
    return submission
  }
}
