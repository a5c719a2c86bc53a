import Application
import ArgumentParser
import Files
import Launchers

/// `heatsweep slurm-coordinator`: the program of the job that `run --slurm` submits; not for manual use.
struct SlurmCoordinatorCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "slurm-coordinator", abstract: "Coordinate a study that 'heatsweep run --slurm' has stored.",
    shouldDisplay: false)

  @OptionGroup var results: ResultsArgument

  @Option(help: .value("directory", "Directory in which --on-finish runs.")) var hookDirectory = "/"

  @OptionGroup var options: LaunchOptions

  @OptionGroup var versionOption: TrainingVersionOption

  func run() throws {
    guard SlurmJobs(directory: results.url).isSubmitted else {
      throw HeatsweepError("\(results.directory): was restarted without --slurm after this job was submitted")
    }
    let settings = LaunchSettings(options.values, in: hookDirectory)
    try SlurmSession.runJob(
      in: results.url, launch: LaunchConfiguration(settings, mode: .attached),
      allowsMixedTrainingVersions: versionOption.mixTrainingVersions)
  }
}
