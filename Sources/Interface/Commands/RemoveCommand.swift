import ArgumentParser
import Files
import Foundation
import Launchers

struct RemoveCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "remove", abstract: "Delete a study of yours on Kubernetes, without fetching its results.",
    discussion: """
      Deletes its jobs and its volume with the images, also if its output directory is gone. No file on this machine \
      is deleted. The command asks first, and reads the answer from standard input. To keep the results, use \
      'heatsweep stop' instead.

      Example: heatsweep remove heatsweep-1f0c9a7e
      """)

  @Argument(help: .value("study", "Name that 'heatsweep list' shows for Kubernetes, or the output directory."))
  var study: String

  func run() throws {
    if KubernetesSubmission.isName(study) {
      try remove(KubernetesInventory().submission(named: study), knownFrom: nil)
    } else {
      let directory = URL(filePath: study)
      try remove(KubernetesJobs(directory: directory).submission, knownFrom: directory)
    }
  }

  /// - Parameter directory: the output directory that the user has named; `nil` if they have named the submission.
  private func remove(_ submission: KubernetesSubmission?, knownFrom directory: URL?) throws {
    guard let submission else { throw HeatsweepError("\(study): expected a study on Kubernetes; see 'heatsweep list'") }
    let cluster = submission.kubectl
    var submittedDirectory: URL?
    try submission.remove { path in
      if let path {
        try confirm(
          "Delete \(submission.name) (\(path)) in \(cluster), with all results that were not fetched?", submission)
        submittedDirectory = URL(filePath: path)
      } else if directory != nil {
        try confirm("\(submission.name) is not in \(cluster). Give up all results that were not fetched?", submission)
      } else {
        throw HeatsweepError("\(study): is not in \(cluster); see 'heatsweep list'")
      }
    }
    // The two differ if the output directory was moved or copied after the submission.
    for case let directory? in [directory, submittedDirectory] {
      try KubernetesJobs(directory: directory).discardRecord(of: submission)
    }
    print("\(submission.name): removed from \(cluster)")
  }

  private func confirm(_ question: String, _ submission: KubernetesSubmission) throws {
    let end = isatty(STDIN_FILENO) == 1 ? " " : "\n"
    try FileHandle.standardError.write(contentsOf: Data("\(question) [y/N]\(end)".utf8))
    guard ["y", "yes"].contains(readLine()?.trimmingCharacters(in: .whitespaces).lowercased()) else {
      throw HeatsweepError("\(submission.name): nothing was deleted; to delete it, answer yes")
    }
  }
}
