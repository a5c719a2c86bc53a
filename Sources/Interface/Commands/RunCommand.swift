import ArgumentParser
import Cluster
import Files
import Foundation
import Studies
import StudyRuns

struct RunCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "run", abstract: "Run or resume a study, on this machine or on hosts.",
    discussion: """
      Trains and evaluates all trials, and writes the report. Ctrl-C stops the study; run the same command to resume \
      it. Closing the terminal does not stop it. If you add trials, arms or experiments to the study file and run the \
      command again, only the new trials are trained.

      For a folder of images, heatsweep writes a study file and prints its path. The folder contains a folder per \
      class, or a table that lists the images.

      For an output directory, heatsweep resumes the study with the copy of the study file that is stored there. \
      Images and weights that were moved together with the directory are found, and compared with their digests.

      With --hosts, heatsweep copies itself to each host and starts workers there. Hosts only need sshd and a login \
      with a key. Unreachable hosts are retried while the others train. The host file is read again when it changes, \
      so that hosts can be added, removed and changed during a study.

      Examples: heatsweep run photos
                heatsweep run study.yaml --hosts hosts.yaml --web 8080
                heatsweep run results --retry-failed
      """)

  @OptionGroup var study: StudyArgument

  @Option(help: .value("directory", "Output directory (default: heatsweep-output-NAME)."), completion: .directory)
  var output: String?

  @OptionGroup var subset: SubsetOptions

  @OptionGroup var unattended: UnattendedOptions

  @OptionGroup(title: "Options for a folder of images") var draft: DraftOptions

  @OptionGroup(title: "Options for an output directory") var resumption: ResumptionOptions

  @OptionGroup var hosts: HostOptions

  @Option(
    help: .value(
      "n",
      """
      Number of worker processes on this machine (default: GPUs times --workers-per-gpu, or CPU cores divided by \
      --threads; with --hosts, none).
      """))
  var workers: Int?

  @OptionGroup var options: SweepOptions

  func validate() throws {
    if let workers { try requireOption("--workers", workers, in: (hosts.path == nil ? 1 : 0)...1024) }
    guard study.isOutputDirectory else {
      guard let option = resumption.givenOption else { return }
      throw ValidationError("\(option) needs the output directory of a study, and \(study.study) is not one")
    }
    guard output == nil, subset.isEmpty, draft.options == StudyDraft.Options(), !study.skip.skipDamaged else {
      throw ValidationError(
        "\(study.study) is an output directory, whose study is resumed unchanged; to change it, run its study file")
    }
  }

  func run() throws {
    try unattended.begin()
    let hostFile = try hosts.hostFile()
    let endpoint = try hosts.endpoint()
    let studyRun = try loadStudy()
    try resumption.requeueTrials(in: studyRun.directory, named: study.study)
    guard !resumption.queueOnly else { return }
    try SweepSession(
      studyRun: studyRun, endpoint: endpoint, workers: workers ?? (hostFile == nil ? nil : 0), options: options,
      hostFile: hostFile, unattended: unattended, movesOldResults: study.isFolderOfImages
    ).run()
  }

  private func loadStudy() throws -> StudyRun {
    let datasets = options.cache.makeDatasetStore()
    guard study.isOutputDirectory else {
      return try study.load(subset, draft: draft.options, output: output, datasets: datasets)
    }
    let movedFiles = resumption.data.map { URL(filePath: $0) }
    return try StudyRun(resuming: URL(filePath: study.study), movedFiles: movedFiles, datasets: datasets)
  }
}
