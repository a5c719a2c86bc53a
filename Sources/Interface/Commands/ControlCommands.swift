import ArgumentParser
import Cluster
import Coordination
import Documents
import Files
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
    // Throws if the directory contains no study.
    _ = try StudyDirectory.status(of: results.url)
    if afterRunning {
      try KubernetesSession.fetchIfEnded(results.url)
      if try results.forwardToKubernetes("stop", ["--after-running"]) { return }
    }
    let wasOnKubernetes = try KubernetesJobs(directory: results.url).submission != nil
    guard try StudyControl(directory: results.url).send(afterRunning ? .stopAfterRunningTrials : .stop) else {
      try stopWithoutCoordinator(wasOnKubernetes: wasOnKubernetes)
      return
    }
    if afterRunning {
      print("the study stops when the running trials are finished")
      return
    }
    while StudyStore.isLocked(results.url) {
      usleep(50_000)
    }
    try cancelJobs()
    print(try StudyDirectory.status(of: results.url).summaryLine)
  }

  /// Returns whether the study had jobs in the queue.
  @discardableResult private func cancelJobs() throws -> Bool {
    try BatchSystem.submittedJobs(of: results.url)?.cancel() ?? false
  }

  private func stopWithoutCoordinator(wasOnKubernetes: Bool) throws {
    let hadResultsOnVolume = try KubernetesJobs(directory: results.url).activeName != nil
    let hadJobs = try cancelJobs() || wasOnKubernetes
    if hadResultsOnVolume { try KubernetesSession.writeReportIfComplete(results.url) }
    let status = try StatusReader(directory: results.url).status()
    guard hadJobs || status.state == .died || status.mayHaveWorkers else {
      throw HeatsweepError(
        "\(results.directory): the study is not running (\(status.state.rawValue)); see 'heatsweep list'"
      )
    }
    let failures = try StudyStore.stopWithoutCoordinator(in: results.url)
    print(try StudyDirectory.status(of: results.url).summaryLine)
    guard failures.isEmpty else {
      throw HeatsweepError(
        "cannot stop the workers of \(failures.joined(separator: "; ")); try again, or let them exit within ten minutes"
      )
    }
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
    let control = StudyControl(directory: results.url)
    try control.requireOwner()
    try KubernetesSession.fetchIfEnded(results.url)
    if try results.forwardToKubernetes("cancel", arm.map { ["--arm=\($0)"] } ?? ["--"] + trials) { return }
    let study = try results.read()
    let chosen = try unfinishedTrials(of: study)
    if try !control.send(.cancel(trialIDs: chosen.map(\.id))) { try study.cancel(chosen) }
    let trials = try StoredStudy(directory: results.url).trials
    for trial in trials where chosen.contains(where: { $0.id == trial.id }) {
      print("\(trial.id): \(trial.state == .cancelled ? "cancelled" : "has finished in the meantime")")
    }
  }

  private func unfinishedTrials(of study: StudyDirectory) throws -> [StoredTrial] {
    guard let arm else {
      return try trials.map { name in
        let trial = study.storedTrials[try study.trial(name).trial.number]
        guard !trial.state.isFinal else {
          throw HeatsweepError("\(results.directory): the trial '\(name)' has ended already (\(trial.state.rawValue))")
        }
        return trial
      }
    }
    let names = study.records.map(\.trial.arm.name).uniqued()
    guard names.contains(arm) else {
      throw HeatsweepError(
        "\(results.directory): has no arm '\(arm)'; it has \(names.joined(separator: ", "))"
          + SpellingSuggestion.text(for: arm, among: names))
    }
    let trials = study.storedTrials.filter { !$0.state.isFinal && study.records[$0.number].trial.arm.name == arm }
    guard !trials.isEmpty else {
      throw HeatsweepError("\(results.directory): all trials of '\(arm)' have ended already")
    }
    return trials
  }
}

extension ResultsArgument {
  /// Runs a command in the coordinator's pod, and prints its output. Returns `false` unless the study is on Kubernetes.
  fileprivate func forwardToKubernetes(_ command: String, _ arguments: [String]) throws -> Bool {
    let jobs = KubernetesJobs(directory: url)
    guard try jobs.activeName != nil else { return false }
    print(try jobs.execute([command, PodFiles.study.path] + arguments), terminator: "")
    return true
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
    let study = try results.read()
    let logs = StudyLogs(of: results.url)
    let chosen = try trial.map { try study.trial($0).trial }
    let path = chosen.map { logs.path(ofTrial: $0.id) } ?? logs.studyPath
    let reader = try StudyReader(directory: results.url)
    let statusReader = StatusReader(directory: results.url)
    let isSubmitted = BatchSystem.submittedJobs(of: results.url) != nil
    let kubernetes = KubernetesJobs(directory: results.url)
    var log = LogReader(path: path)
    var hasLog = false
    var isEnding = false
    do {
      try KubernetesSession.fetchIfEnded(results.url)
    } catch let error as KubernetesError {
      Logger.console.warning("the log may lack its last lines: \(error)")
    }
    while true {
      // While the coordinator's pod is replaced, the log has no new lines.
      let remote = try? kubernetes.progress(trial: chosen?.id)
      if let bytes = log.newBytes() {
        hasLog = true
        try? FileHandle.standardOutput.write(contentsOf: bytes)
      }
      guard follow, !isEnding else { break }
      let hasTrialEnded = try reader.changedTrials().contains { $0.number == chosen?.number && $0.state.isFinal }
      // The last lines are written after the end is stored, so that the file is read once more.
      let isUnderway = try StudyStore.isLocked(results.url) || (isSubmitted && statusReader.status().isUnderway)
      isEnding = hasTrialEnded || remote?.hasTrialEnded == true || !isUnderway
      usleep(remote == nil ? 500_000 : 2_000_000)
    }
    guard !hasLog else { return }
    guard try kubernetes.activeName == nil else {
      Logger.console.info("no line has arrived from Kubernetes; see: heatsweep status \(results.directory.shellWord)")
      return
    }
    throw HeatsweepError("\(results.directory): \(chosen?.id ?? "the study") has no log, since it has not started")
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
