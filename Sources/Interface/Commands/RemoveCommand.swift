import ArgumentParser
import Documents
import Foundation
import Launchers
import Terminal

struct RemoveCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "remove", abstract: "Delete one of your studies on Kubernetes, without fetching its results.",
    discussion: """
      Deletes its jobs and its volume with the images, even if its output directory is gone. No results on this \
      machine are deleted. The command asks first, and reads the answer from standard input. To keep the results, use \
      'heatsweep stop' instead.

      Example: heatsweep remove heatsweep-1f0c9a7e
      """)

  @Argument(help: .value("study", "Name that 'heatsweep list' shows for Kubernetes, or the output directory."))
  var study: String

  func run() throws {
    let submission = try KubernetesSubmission.remove(study) { question in
      let end = isatty(STDIN_FILENO) == 1 ? " " : "\n"
      try FileHandle.standardError.write(contentsOf: Data("\(question.safeForLine) [y/N]\(end)".utf8))
      return ["y", "yes"].contains(readLine()?.trimmingCharacters(in: .whitespaces).lowercased())
    }
    writeOutput("\(submission.name): removed from \(submission.kubectl)")
  }
}
