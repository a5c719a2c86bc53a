import Application
import ArgumentParser
import Foundation
import Launchers
import Studies
import StudyRuns

struct RunCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "run", abstract: "Run or resume a study, on this machine, on hosts, Slurm or Kubernetes.",
    discussion: """
      Trains and evaluates all trials, and writes the report. Ctrl-C stops the study; run the same command to resume \
      it. Closing the terminal does not stop it. If you add trials, arms or experiments to the study file and run the \
      command again, only the new trials are trained.

      For a folder of images, heatsweep writes a study file and prints its path. The folder contains a folder per \
      class, or a table that lists the images.

      For an output directory, heatsweep resumes the study that is stored there, with the options of its last \
      launch; those that you give replace them. Hosts, clusters and commands are reused only if you have \
      stored them yourself. Images and weights that were moved together with the directory are found, and compared \
      with their digests.

      With --hosts, heatsweep copies itself to each host and starts workers there. Hosts only need sshd and a login \
      with a key. Unreachable hosts are retried while the others train. The host file is read again when it changes, \
      so that hosts can be added, removed and changed during a study.

      With --slurm, heatsweep checks and stores the study, submits its jobs, and returns. All nodes need this program, \
      the images and the output directory at the same paths.

      With --kubernetes, heatsweep brings the study, its images and its weights to a volume through kubectl, shows the \
      progress, and fetches the results. For a running study, the same command follows it again, and can change n.

      Examples: heatsweep run photos
                heatsweep run study.yaml --hosts hosts.yaml --web 8080
                heatsweep run study.yaml --slurm 20 -- --partition=gpu --gpus=1
                heatsweep run photos --kubernetes 20 --image REGISTRY/heatsweep:TAG
                heatsweep run results --retry-failed
      """)

  @OptionGroup var study: StudyArgument

  @Option(help: .value("directory", "Output directory (default: heatsweep-output-NAME)."), completion: .directory)
  var output: String?

  @OptionGroup var subset: SubsetOptions

  @OptionGroup(title: "Options for a folder of images") var draft: DraftOptions

  @OptionGroup(title: "Options for an output directory") var resumption: ResumptionOptions

  @OptionGroup var options: LaunchOptions

  @OptionGroup var versions: TrainingVersionOption

  func validate() throws {
    guard study.source.isOutputDirectory else {
      try validating { try LaunchSettings(options).requireConsistent(in: options.mode) }
      guard let option = resumption.givenOption else { return }
      throw ValidationError("\(option) needs the output directory of a study, and \(study.study) is not one")
    }
    if resumption.queueOnly, options.kubernetes.isDryRun {
      throw ValidationError("expected either --queue-only or --dry-run")
    }
    if resumption.local, let launcher = LaunchSettings(options).launcher {
      throw ValidationError("expected either --local or \(launcher.spelling)")
    }
    guard output == nil, subset.isEmpty, draft.options == StudyDraft.Options(), !study.skip.skipDamaged else {
      throw ValidationError(
        "\(study.study) is an output directory, whose study is resumed unchanged; to change it, run its study file")
    }
  }

  func run() throws {
    try options.unattended.begin()
    let given = LaunchSettings(options)
    guard !resumption.queueOnly else {
      let directory = try loadStudy(given.cache).directory
      // A change of the directory would be lost if the volume held the study.
      let jobs = KubernetesJobs(directory: directory)
      if jobs.isSubmitted { try jobs.requireEnded() }
      try resumption.trialRetry?.requeue(in: directory)
      return
    }
    let launch =
      study.source.isOutputDirectory
      ? try Launch(
        resuming: URL(filePath: study.study), with: given, without: resumption.removedOptions, mode: options.mode)
      : try options.launch()
    let studyRun = try loadStudy(launch.settings.cache)
    let session = SweepSession(
      studyRun: studyRun, launch: launch, movesOldResults: study.source.isFolderOfImages,
      mixesTrainingVersions: versions.mixTrainingVersions)
    try session.start(retrying: resumption.trialRetry)
  }

  private func loadStudy(_ cache: CacheSettings) throws -> StudyRun {
    let datasets = cache.makeDatasetStore()
    guard study.source.isOutputDirectory else {
      return try study.load(subset, draft: draft.options, output: output, datasets: datasets)
    }
    let movedFiles = resumption.data.map { URL(filePath: $0) }
    return try StudyRun(resuming: URL(filePath: study.study), movedFiles: movedFiles, datasets: datasets)
  }
}
