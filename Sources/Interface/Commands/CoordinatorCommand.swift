import Application
import ArgumentParser
import Cluster
import Foundation

struct CoordinatorCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "coordinator", abstract: "Distribute the trials of a study to workers, and write the report.",
    discussion: """
      Start workers with 'heatsweep worker --connect ENDPOINT'. For tcp://, workers need a key (see 'heatsweep keys'). \
      For ipc://, the directory of the socket must be accessible to this user only. The file 'endpoint' in the output \
      directory contains the coordinator's addresses.

      After a crash or SIGTERM of the coordinator, workers continue training. Run the same command to resume the \
      study; the workers then reconnect. Ctrl-C stops the coordinator and the workers.
      """)

  @OptionGroup var study: StudyArgument

  @OptionGroup(title: "Options for a folder of images") var draft: DraftOptions

  @Option(help: .value("endpoint", "Address to listen on: tcp://HOST:PORT or ipc://PATH.")) var bind: String

  @OptionGroup var addresses: AdvertiseOption

  @Option(help: .value("directory", "Output directory."), completion: .directory) var output: String

  @Option(help: .value("n", "Number of local worker processes.")) var workers = 0

  @OptionGroup var subset: SubsetOptions

  @OptionGroup var options: SweepOptions

  @OptionGroup var unattended: UnattendedOptions

  @OptionGroup var versions: TrainingVersionOption

  func validate() throws {
    try requireOption("--workers", workers, in: 0...1024)
  }

  func run() throws {
    try unattended.begin()
    // This command is `run --external-workers`, which is how its directory resumes it.
    var launchOptions = try LaunchOptions.parse(["--external-workers"])
    launchOptions.hosts.bind = bind
    launchOptions.addresses = addresses
    launchOptions.workers = workers == 0 ? nil : workers
    launchOptions.sweep = options
    launchOptions.unattended = unattended
    let launch = try launchOptions.launch()
    let studyRun = try study.load(
      subset, draft: draft.options, output: output, datasets: options.cache.settings.makeDatasetStore())
    let session = SweepSession(
      studyRun: studyRun, launch: launch, movesOldResults: study.source.isFolderOfImages,
      mixesTrainingVersions: versions.mixTrainingVersions)
    try session.start(retrying: nil)
  }
}
