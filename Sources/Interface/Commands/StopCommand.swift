import Application
import ArgumentParser

struct StopCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "stop", abstract: "Stop a running study, so that it can be resumed.",
    discussion: """
      Workers save checkpoints and exit, including those on other hosts. Slurm and Kubernetes jobs are cancelled, and \
      partial results are downloaded from Kubernetes. 'heatsweep run DIRECTORY' resumes the study. If the coordinator \
      has died, the workers that it has launched on hosts are stopped through ssh.

      Example: heatsweep stop results --after-running
      """)

  @OptionGroup var results: ResultsArgument

  @Flag(help: "Stop after the running trials finish. Does not wait for them.") var afterRunning = false

  func run() throws {
    let stopper = try StudyStopper(directory: results.url)
    if afterRunning {
      try stopper.stopAfterRunningTrials()
    } else {
      try stopper.stop()
    }
  }
}
