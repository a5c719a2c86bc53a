import Application
import ArgumentParser
import Foundation
import Studies
import StudyRuns

struct RunCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "run", abstract: "Run or resume a study, on this machine, on hosts, Slurm or Kubernetes.",
    discussion: """
      Trains and evaluates all trials, and writes the report. Ctrl-C stops the study; run the same command to resume \
      it. Closing the terminal does not stop it. If you add trials, arms or experiments to the study file and run the \
      command again, only the new trials are trained, with the options of the last run; --local and --without \
      unset them. Apart from time limits, any other edit needs another --output.

      For a folder of images, heatsweep writes a study file and prints its path. The folder contains a folder per \
      class, or a table metadata.csv that lists the images. For any other folder, heatsweep lists what it contains, \
      and you describe it in the study file.

      For an output directory, heatsweep resumes the study that is stored there, with the options of its last \
      run; those that you give replace them. Saved hosts, clusters and shell commands are reused only if your \
      user account saved them. Images and weights that moved with the directory are found, and verified by checksum.

      With --hosts, heatsweep copies itself to each host and starts workers there. Hosts only need sshd with \
      public-key authentication. Unreachable hosts are retried while the others train. The host file is read again \
      when it changes, so that hosts can be added, removed and changed during a study.

      With --slurm, heatsweep checks and stores the study, submits its jobs, and returns. All nodes need this program, \
      the images and the output directory at the same paths.

      With --kubernetes, heatsweep uploads the study, its images and its weights to a volume through kubectl, shows \
      the progress, and fetches the results. For a running study, the same command reattaches to it, and can change \
      the number of workers.

      Examples: heatsweep run photos --patients none
                heatsweep run photos --patients none --ignore 1,3
                heatsweep run study.yaml --hosts hosts.yaml --web 8080
                heatsweep run study.yaml --slurm 20 -- --partition=gpu --gpus=1
                heatsweep run study.yaml --kubernetes 20 --image REGISTRY/heatsweep:TAG
                heatsweep run results --retry-failed
      """)

  @OptionGroup var study: StudyArgument

  @Option(help: .value("directory", "Output directory (default: heatsweep-output-NAME)."), completion: .directory)
  var output: String?

  @OptionGroup var subset: SubsetOptions

  @OptionGroup(title: "Options for a folder of images") var folder: FolderOptions

  @OptionGroup(title: "Options for an output directory") var resumption: ResumptionOptions

  @OptionGroup var options: LaunchOptions

  @OptionGroup var versionOption: TrainingVersionOption

  /// The directory in which the study file or the folder has been run before; `nil` if there is none.
  private var previousOutput: URL? { study.source.previousOutput(output, draft: folder.options) }

  func validate() throws {
    if resumption.local, let backendOption = options.settings.backend.option {
      throw ValidationError("expected either --local or \(backendOption.flag)")
    }
    if study.source.isOutputDirectory {
      try validateResumption()
    } else {
      let hasPreviousRun = previousOutput != nil
      // Otherwise, the options are checked together with the stored ones.
      if !hasPreviousRun { try withUsageErrors { try options.settings.validateCombination(in: options.mode) } }
      if let option = resumption.firstInvalidOption(hasPreviousRun: hasPreviousRun) {
        throw ValidationError("\(option) needs the output directory of a study, and \(study.path) is not one")
      }
    }
  }

  func run() throws {
    try options.background.detachIfRequested()
    if !study.source.isOutputDirectory {
      // The stored options are read before the study is edited, since they are trusted only for the stored study.
      let launch =
        try previousOutput.map(configuration(resuming:)) ?? LaunchConfiguration(options.settings, mode: options.mode)
      try study.start(launch, subset: subset, folder: folder, versionOption: versionOption, output: output)
    } else if resumption.queueOnly {
      try resumption.trialRetry?.requeueForLaterRun(in: URL(filePath: study.path))
    } else {
      try resume(URL(filePath: study.path))
    }
  }

  private func validateResumption() throws {
    if resumption.queueOnly {
      if options.kubernetes.isDryRun { throw ValidationError("expected either --queue-only or --dry-run") }
      guard options.values.isEmpty, resumption.removedOptions.isEmpty, resumption.data == nil else {
        throw ValidationError("--queue-only does not start the study; give the other options when you run the study")
      }
    }
    guard output == nil, subset.isEmpty, folder.options == StudyDraft.Options(), !study.skip.skipDamaged else {
      throw ValidationError(
        "\(study.path) is an output directory, whose study is resumed unchanged; to change it, run its study file")
    }
  }

  private func configuration(resuming directory: URL) throws -> LaunchConfiguration {
    try LaunchConfiguration(
      resuming: directory, with: options.settings, without: resumption.removedOptions, mode: options.mode)
  }

  private func resume(_ directory: URL) throws {
    let launch = try configuration(resuming: directory)
    let studyRun = try StudyRun(
      resuming: directory, dataFolder: resumption.data.map { URL(filePath: $0) },
      datasets: launch.options.cache.makeDatasetStore())
    let session = try StudySession(
      studyRun: studyRun, launch: launch, allowsMixedTrainingVersions: versionOption.mixTrainingVersions)
    try session.start(retrying: resumption.trialRetry)
  }
}
