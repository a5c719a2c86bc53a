import ArgumentParser
import Files
import Foundation
import Launchers

struct RemoveCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "remove", abstract: "Delete a study of yours on Kubernetes, without fetching its results.",
    discussion: """
      Deletes its jobs and its volume with the images, also if its output directory is lost. No file on this machine \
      is deleted. The command asks first, and reads the answer from its input. To keep the results, use 'heatsweep \
      stop' instead.

      Example: heatsweep remove heatsweep-1f0c9a7e
      """)

  @Argument(help: .value("study", "Name that 'heatsweep list' shows for Kubernetes, or the output directory."))
  var study: String

  func run() throws {
    let isName = KubernetesSubmission.isName(study)
    let given = isName ? nil : KubernetesJobs(directory: URL(filePath: study))
    guard let submission = try isName ? KubernetesInventory().submission(named: study) : given?.submission else {
      throw HeatsweepError("\(study): expected a study on Kubernetes; see 'heatsweep list'")
    }
    var directories = given.map { [$0] } ?? []
    try submission.remove { path in
      guard path != nil || given != nil else {
        throw HeatsweepError("\(study): is not in \(submission.kubectl); see 'heatsweep list'")
      }
      if let path { directories.append(KubernetesJobs(directory: URL(filePath: path))) }
      try confirm(submission, path: path)
    }
    for jobs in directories {
      try jobs.abandon(submission)
    }
    print("\(submission.name): removed from \(submission.kubectl)")
  }

  /// - Parameter path: the output directory at the submission; `nil` if the cluster has nothing of the study.
  private func confirm(_ submission: KubernetesSubmission, path: String?) throws {
    let question =
      if let path {
        "Delete \(submission.name) (\(path)) in \(submission.kubectl), with all results that were not fetched?"
      } else {
        "\(submission.name) is not in \(submission.kubectl). Give up all results that were not fetched?"
      }
    let end = isatty(STDIN_FILENO) == 1 ? " " : "\n"
    try FileHandle.standardError.write(contentsOf: Data("\(question) [y/N]\(end)".utf8))
    guard ["y", "yes"].contains(readLine()?.trimmingCharacters(in: .whitespaces).lowercased()) else {
      throw HeatsweepError("\(submission.name): nothing was deleted; to delete it, answer yes")
    }
  }
}
