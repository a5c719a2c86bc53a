import ArgumentParser
import Cluster
import Coordination
import Files
import Foundation
import Studies
import StudyRuns
import ZeroMQ

struct RunCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "run", abstract: "Run a study on this machine.",
    discussion: """
      Trains and evaluates all trials in local worker processes, and writes the report. Ctrl-C stops the study; run \
      the same command to resume it. Closing the terminal does not stop it.

      If you add trials, arms or experiments to the study file and run the command again, only the new trials are \
      trained.

      For a folder of images, heatsweep writes a study file and prints its path. The folder contains a folder per \
      class, or a table that lists the images.

      Examples: heatsweep run study.yaml --web 8080
                heatsweep run photos
      """)

  @OptionGroup var study: StudyArgument

  @OptionGroup var draft: DraftOptions

  @OptionGroup var workers: WorkersOption

  @Option(help: .value("directory", "Output directory (default: heatsweep-output-NAME)."), completion: .directory)
  var output: String?

  @OptionGroup var subset: SubsetOptions

  @OptionGroup var options: SweepOptions

  @OptionGroup var unattended: UnattendedOptions

  func run() throws {
    try unattended.begin()
    let datasets = options.cache.makeDatasetStore()
    try SweepSession(
      studyRun: study.load(subset, draft: draft.options, output: output, datasets: datasets), workers: workers.count,
      options: options, unattended: unattended, movesOldResults: study.isFolder
    ).run()
  }
}

struct ResumeCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "resume", abstract: "Resume a study from its output directory, on this machine.",
    discussion: """
      Uses the copy of the study file in the output directory. Images and weights that were moved together with the \
      directory are found, and compared with their digests.
      """)

  @OptionGroup var results: ResultsArgument

  @Option(
    help: .value("folder", "New place of the study's images, or a folder that contains them and its weights."),
    completion: .directory)
  var data: String?

  @OptionGroup var workers: WorkersOption

  @OptionGroup var options: SweepOptions

  @OptionGroup var unattended: UnattendedOptions

  func run() throws {
    try unattended.begin()
    let studyRun = try StudyRun(
      resuming: results.url, movedFiles: data.map { URL(filePath: $0) }, datasets: options.cache.makeDatasetStore())
    try SweepSession(studyRun: studyRun, workers: workers.count, options: options, unattended: unattended).run()
  }
}

struct CoordinatorCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "coordinator", abstract: "Distribute the trials of a study to workers, and write the report.",
    discussion: """
      Start workers with 'heatsweep worker --connect ENDPOINT'. For tcp://, workers need a key (see 'heatsweep keys'). \
      For ipc://, the directory of the socket must be accessible to this user only. The file 'endpoint' in the output \
      directory contains the coordinator's address.

      After a crash or SIGTERM of the coordinator, workers continue training. Run the same command to resume the \
      study; the workers then reconnect. Ctrl-C stops the coordinator and the workers.
      """)

  @OptionGroup var study: StudyArgument

  @OptionGroup var draft: DraftOptions

  @Option(help: .value("endpoint", "Address to listen on: tcp://HOST:PORT or ipc://PATH.")) var bind: String

  @Option(help: .value("directory", "Output directory."), completion: .directory) var output: String

  @Option(help: .value("n", "Number of local worker processes.")) var workers = 0

  @OptionGroup var subset: SubsetOptions

  @OptionGroup var options: SweepOptions

  @OptionGroup var unattended: UnattendedOptions

  func validate() throws {
    try requireOption("--workers", workers, in: 0...1024)
  }

  func run() throws {
    try unattended.begin()
    let endpoint = try Endpoint(bind)
    if endpoint.usesNetwork, workers == 0, try options.keys.directory.list().isEmpty {
      throw HeatsweepError(
        """
        \(endpoint): no worker can connect, since there are no keys in \(options.keys.directory.url.path); create one \
        with 'heatsweep keys make NAME'
        """)
    }
    try SweepSession(
      studyRun: study.load(subset, draft: draft.options, output: output, datasets: options.cache.makeDatasetStore()),
      endpoint: endpoint, workers: workers, options: options, unattended: unattended, movesOldResults: study.isFolder
    ).run()
  }
}

struct LaunchCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "launch", abstract: "Run a study on remote hosts over SSH.",
    discussion: """
      Copies this program to each host and starts workers there. Hosts only need sshd and key-based login. Unreachable \
      hosts are retried while other hosts train. Ctrl-C stops all workers; run the same command to resume the study.

      The host file is read again when it changes: hosts can be added, removed and changed during a study.

      Examples: heatsweep launch study.yaml --hosts hosts.yaml
                heatsweep launch photos --hosts hosts.yaml --model small
      """)

  @OptionGroup var study: StudyArgument

  @OptionGroup var draft: DraftOptions

  @Option(help: .value("file", "Host file (YAML).")) var hosts: String

  @Option(help: .value("directory", "Output directory (default: heatsweep-output-NAME)."), completion: .directory)
  var output: String?

  @OptionGroup var bind: BindOption

  @Option(help: .value("n", "Number of additional local worker processes.")) var workers = 0

  @OptionGroup var subset: SubsetOptions

  @OptionGroup var options: SweepOptions

  @OptionGroup var unattended: UnattendedOptions

  func validate() throws {
    try requireOption("--workers", workers, in: 0...1024)
  }

  func run() throws {
    try unattended.begin()
    let hostFile = try HostFile(path: hosts)
    let endpoint = try bind.endpoint()
    try SweepSession(
      studyRun: study.load(subset, draft: draft.options, output: output, datasets: options.cache.makeDatasetStore()),
      endpoint: endpoint, workers: workers, options: options, hostFile: hostFile, unattended: unattended,
      movesOldResults: study.isFolder
    ).run()
  }
}

struct RetryCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "retry", abstract: "Run trials of a study again, on this machine.",
    discussion: """
      Each trial keeps its old result until the new one is available. With the same settings and type of CPU, both \
      results are equal, unless a machine was faulty.

      Examples: heatsweep retry results --failed
                heatsweep retry results --trial size-heatmap-07
      """)

  @OptionGroup var results: ResultsArgument

  @Option(help: .value("id", "ID or number of a trial to run again, as in results.csv; repeatable."))
  var trial: [String] = []

  @Flag(help: "Run all failed trials again.") var failed = false

  @Flag(help: "Run the trials in the next run of the study instead of now.") var queueOnly = false

  @OptionGroup var workers: WorkersOption

  @OptionGroup var options: SweepOptions

  @OptionGroup var unattended: UnattendedOptions

  func validate() throws {
    guard trial.isEmpty == failed else { throw ValidationError("expected either --trial or --failed") }
  }

  func run() throws {
    try unattended.begin()
    let session = SweepSession(
      studyRun: try StudyRun(resuming: results.url, datasets: options.cache.makeDatasetStore()), workers: workers.count,
      options: options, unattended: unattended)
    try requeueTrials()
    if !queueOnly { try session.run() }
  }

  private func requeueTrials() throws {
    let lock = try StudyStore.lock(results.url)
    defer { withExtendedLifetime(lock) {} }
    let study = try results.read()
    let trials: [StoredTrial]
    if failed {
      trials = study.storedTrials.filter { $0.state == .failed }
    } else {
      trials = try trial.map { name in
        let trial = study.storedTrials[try study.trial(name).trial.number]
        guard trial.state.isFinal else {
          throw HeatsweepError(
            "\(results.directory): the trial '\(name)' is not finished; run: heatsweep resume "
              + results.directory.shellWord)
        }
        return trial
      }
    }
    guard !trials.isEmpty else { throw HeatsweepError("\(results.directory): has no failed trials") }
    try study.retry(trials)
  }
}
