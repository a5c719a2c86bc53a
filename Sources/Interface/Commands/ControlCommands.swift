import Application
import ArgumentParser
import Foundation
import Logging
import StudyRuns

struct StopCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "stop", abstract: "Stop a running study, so that it can be resumed.",
    discussion: """
      Workers save checkpoints and exit, also on other hosts, and the jobs of a cluster end. From Kubernetes, the \
      results so far are fetched. 'heatsweep run DIRECTORY' resumes the study. If the coordinator has died, the \
      workers that it has launched on hosts are stopped through ssh.

      Example: heatsweep stop results --after-running
      """)

  @OptionGroup var results: ResultsArgument

  @Flag(help: "Let the running trials finish first, and return at once.") var afterRunning = false

  func run() throws {
    try StudyController(directory: results.url).stop(afterRunningTrials: afterRunning)
  }
}

struct CancelCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "cancel", abstract: "Cancel unfinished trials of a study.",
    discussion: """
      The other trials go on. The report names the cancelled ones, and leaves out their pairs. They stay cancelled \
      when the study is resumed; 'heatsweep run DIRECTORY --retry ID' continues them.

      Examples: heatsweep cancel results size-heatmap-07
                heatsweep cancel results --arm heatmap
      """)

  @OptionGroup var results: ResultsArgument

  @Argument(help: .value("trial", "IDs or numbers of trials, as in results.csv.")) var trials: [String] = []

  @Option(help: .value("name", "Cancel all unfinished trials of this arm.")) var arm: String?

  func validate() throws {
    guard trials.isEmpty != (arm == nil) else { throw ValidationError("expected either trials or --arm") }
  }

  func run() throws {
    try StudyController(directory: results.url).cancel(trials, orArm: arm)
  }
}

struct LogsCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "logs", abstract: "Print the log of a study, or of one of its trials.",
    discussion: """
      The log of a trial has all its attempts, on whichever host they ran.

      Example: heatsweep logs results size-heatmap-07 --follow
      """)

  @OptionGroup var results: ResultsArgument

  @Argument(help: .value("trial", "ID or number of a trial, as in results.csv.")) var trial: String?

  @Flag(help: "Keep printing new lines until the trial or the study ends.") var follow = false

  func run() throws {
    try StudyController(directory: results.url).printLog(ofTrial: trial, follows: follow)
  }
}

struct MergeCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "merge", abstract: "Combine the shards of a study, and write its report.",
    discussion: """
      For machines without a common network: run the same study file with --shard 1/2 on one and --shard 2/2 on the \
      other, and copy the output directories to one place.

      Example: heatsweep merge first second --output results
      """)

  @Argument(help: .value("directory", "Output directories of the shards."), completion: .directory)
  var directories: [String]

  @Option(help: .value("directory", "New output directory."), completion: .directory) var output: String

  func validate() throws {
    guard directories.count >= 2 else { throw ValidationError("expected at least two directories") }
  }

  func run() throws {
    let directory = URL(filePath: output)
    let mergeWarnings = try StudyMerge(of: directories.map { URL(filePath: $0) }).write(to: directory)
    StudyRegistry().add(directory)
    let (report, file, reportWarnings) = try StudyDirectory(directory).writeReportShowingProgress()
    for warning in mergeWarnings + reportWarnings {
      Logger.console.warning("\(warning)")
    }
    print(report.summary(directory: output).joined(separator: "\n"))
    print("\nreport: \(file.path)")
  }
}
