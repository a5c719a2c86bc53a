import Cluster
import Coordination
import Documents
import Files
import Foundation
import Launchers
import Logging
import StudyRuns
import Terminal

/// Acts on a study that another process runs, on this machine or on a cluster, and prints what has happened.
package struct StudyController {
  private let directory: URL

  package init(directory: URL) {
    self.directory = directory
  }

  private var path: String { directory.relativePath }

  /// Stops the study, so that it can be resumed.
  /// - Parameter afterRunningTrials: whether the running trials finish first; the method then returns at once.
  package func stop(afterRunningTrials: Bool) throws {
    // Throws if the directory contains no study.
    _ = try StudyDirectory.status(of: directory)
    if afterRunningTrials {
      try KubernetesSession.fetchIfEnded(directory)
      if try forwardToKubernetes("stop", ["--after-running"]) { return }
    }
    let wasOnKubernetes = try KubernetesJobs(directory: directory).submission != nil
    guard try StudyControl(directory: directory).send(afterRunningTrials ? .stopAfterRunningTrials : .stop) else {
      try stopWithoutCoordinator(wasOnKubernetes: wasOnKubernetes)
      return
    }
    if afterRunningTrials {
      print("the study stops when the running trials are finished")
      return
    }
    while StudyStore.isLocked(directory) {
      usleep(50_000)
    }
    try cancelJobs()
    print(try StudyDirectory.status(of: directory).summaryLine)
  }

  /// Returns whether the study had jobs in the queue.
  @discardableResult private func cancelJobs() throws -> Bool {
    try BatchSystem.submittedJobs(of: directory)?.cancel() ?? false
  }

  private func stopWithoutCoordinator(wasOnKubernetes: Bool) throws {
    let hadResultsOnVolume = try KubernetesJobs(directory: directory).activeName != nil
    let hadJobs = try cancelJobs() || wasOnKubernetes
    if hadResultsOnVolume { try KubernetesSession.writeReportIfComplete(directory) }
    let status = try StatusReader(directory: directory).status()
    guard hadJobs || status.state == .died || status.mayHaveWorkers else {
      throw HeatsweepError(
        "\(path): the study is not running (\(status.state.rawValue)); see 'heatsweep list'"
      )
    }
    let failures = try StudyStore.stopWithoutCoordinator(in: directory)
    print(try StudyDirectory.status(of: directory).summaryLine)
    guard failures.isEmpty else {
      throw HeatsweepError(
        "cannot stop the workers of \(failures.joined(separator: "; ")); try again, or let them exit within ten minutes"
      )
    }
  }

  /// Cancels unfinished trials, given by their IDs or numbers, or else by their arm.
  package func cancel(_ trials: [String], orArm arm: String?) throws {
    let control = StudyControl(directory: directory)
    try control.requireOwner()
    try KubernetesSession.fetchIfEnded(directory)
    if try forwardToKubernetes("cancel", arm.map { ["--arm=\($0)"] } ?? ["--"] + trials) { return }
    let study = try StudyDirectory(showingProgress: directory)
    let chosen = try unfinishedTrials(of: study, trials, orArm: arm)
    if try !control.send(.cancel(trialIDs: chosen.map(\.id))) { try study.cancel(chosen) }
    let current = try StoredStudy(directory: directory).trials
    for trial in current where chosen.contains(where: { $0.id == trial.id }) {
      print("\(trial.id): \(trial.state == .cancelled ? "cancelled" : "has finished in the meantime")")
    }
  }

  private func unfinishedTrials(of study: StudyDirectory, _ trials: [String], orArm arm: String?) throws
    -> [StoredTrial]
  {
    guard let arm else {
      return try trials.map { name in
        let trial = study.storedTrials[try study.trial(name).trial.number]
        guard !trial.state.isFinal else {
          throw HeatsweepError("\(path): the trial '\(name)' has ended already (\(trial.state.rawValue))")
        }
        return trial
      }
    }
    let names = study.records.map(\.trial.arm.name).uniqued()
    guard names.contains(arm) else {
      throw HeatsweepError(
        "\(path): has no arm '\(arm)'; it has \(names.joined(separator: ", "))"
          + SpellingSuggestion.text(for: arm, among: names))
    }
    let unfinished = study.storedTrials.filter { !$0.state.isFinal && study.records[$0.number].trial.arm.name == arm }
    guard !unfinished.isEmpty else {
      throw HeatsweepError("\(path): all trials of '\(arm)' have ended already")
    }
    return unfinished
  }

  /// Runs a command in the coordinator's pod, and prints its output. Returns `false` unless the study is on Kubernetes.
  private func forwardToKubernetes(_ command: String, _ arguments: [String]) throws -> Bool {
    let jobs = KubernetesJobs(directory: directory)
    guard try jobs.activeName != nil else { return false }
    print(try jobs.execute([command, PodFiles.study.path] + arguments), terminator: "")
    return true
  }

  /// Prints the log of a trial, or of the whole study for `nil`.
  /// - Parameter follows: whether new lines are printed until the trial or the study ends.
  package func printLog(ofTrial trial: String?, follows: Bool) throws {
    let study = try StudyDirectory(showingProgress: directory)
    let logs = StudyLogs(of: directory)
    let chosen = try trial.map { try study.trial($0).trial }
    let logPath = chosen.map { logs.path(ofTrial: $0.id) } ?? logs.studyPath
    let reader = try StudyReader(directory: directory)
    let statusReader = StatusReader(directory: directory)
    let isSubmitted = BatchSystem.submittedJobs(of: directory) != nil
    let kubernetes = KubernetesJobs(directory: directory)
    var log = LogReader(path: logPath)
    var hasLog = false
    var isEnding = false
    do {
      try KubernetesSession.fetchIfEnded(directory)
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
      guard follows, !isEnding else { break }
      let hasTrialEnded = try reader.changedTrials().contains { $0.number == chosen?.number && $0.state.isFinal }
      // The last lines are written after the end is stored, so that the file is read once more.
      let isUnderway = try StudyStore.isLocked(directory) || (isSubmitted && statusReader.status().isUnderway)
      isEnding = hasTrialEnded || remote?.hasTrialEnded == true || !isUnderway
      usleep(remote == nil ? 500_000 : 2_000_000)
    }
    guard !hasLog else { return }
    guard try kubernetes.activeName == nil else {
      Logger.console.info("no line has arrived from Kubernetes; see: heatsweep status \(path.shellWord)")
      return
    }
    throw HeatsweepError("\(path): \(chosen?.id ?? "the study") has no log, since it has not started")
  }
}
