import Application
import ArgumentParser
import Files
import Launchers
import StudyRuns

/// `heatsweep slurm-coordinator`: the program of the job that `run --slurm` submits; not for manual use.
struct SlurmCoordinatorCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "slurm-coordinator", abstract: "Coordinate a study that 'heatsweep run --slurm' has stored.",
    shouldDisplay: false)

  @OptionGroup var results: ResultsArgument

  @Option(help: .value("directory", "Directory in which --on-finish runs.")) var hookDirectory: String?

  @OptionGroup var options: LaunchOptions

  @OptionGroup var versions: TrainingVersionOption

  func run() throws {
    guard SlurmJobs(directory: results.url).isSubmitted else {
      throw HeatsweepError("\(results.directory): was launched in another way since this job was submitted")
    }
    var launch = try options.launch()
    launch.hookDirectory = hookDirectory
    let session: SweepSession
    do {
      let studyRun = try StudyRun(resuming: results.url, datasets: launch.settings.cache.makeDatasetStore())
      session = SweepSession(studyRun: studyRun, launch: launch, mixesTrainingVersions: versions.mixTrainingVersions)
      // The program may have been upgraded while the job was queued.
      try session.checkTrainingVersion(retrying: nil)
    } catch {
      // A job starts unattended, and its node may lack files that the login node has.
      launch.announceFailure(error, of: results.url)
      throw error
    }
    try session.run()
  }
}
