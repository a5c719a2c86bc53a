import Application
import ArgumentParser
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

  @OptionGroup(title: "Options for a folder of images") var folder: FolderOptions

  @Option(help: .value("endpoint", "Address to listen on: tcp://HOST:PORT or ipc://PATH.")) var bind: String

  @OptionGroup var advertiseOption: AdvertiseOption

  @Option(help: .value("directory", "Output directory."), completion: .directory) var output: String

  @Option(help: .value("n", "Number of local worker processes.")) var workers = 0

  @OptionGroup var subset: SubsetOptions

  @OptionGroup var options: RuntimeOptions

  @OptionGroup var background: BackgroundOptions

  @OptionGroup var versionOption: TrainingVersionOption

  func validate() throws {
    try requireOption("--workers", workers, in: 0...1024)
  }

  func run() throws {
    try background.detachIfRequested()
    // The options are stored as those of `run --external-workers`, so that `run DIRECTORY` resumes the study.
    var values = options.values
    values[.externalWorkers] = []  // A flag has no values.
    values[.bind] = [bind]
    values[.advertise] = advertiseOption.advertise.nilIfEmpty
    values[.workers] = workers > 0 ? ["\(workers)"] : nil
    values[.onFinish] = background.onFinish.map { [$0] }
    let launch = try LaunchConfiguration(LaunchSettings(values), mode: background.detach ? .detached : .attached)
    try study.start(launch, subset: subset, folder: folder, versionOption: versionOption, output: output)
  }
}
