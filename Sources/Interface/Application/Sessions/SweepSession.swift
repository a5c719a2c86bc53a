import Cluster
import Coordination
import Files
import Foundation
import Launchers
import Logging
import Report
import StudyRuns
import Terminal
import Training
import TrialResults

/// A run of a study: prepares its output directory, and starts it on the backend that the options select.
package struct SweepSession {
  let studyRun: StudyRun
  let launch: Launch

  /// The device of the workers, from the study file and the options.
  let device: DeviceSetting

  /// Whether results of other images or settings are moved to another directory instead of causing an error. This
  /// suits the study that is generated for a folder, to which users add images.
  private let archivesOldResults: Bool

  /// Whether the user accepts that an upgrade of heatsweep trains the remaining trials differently.
  let mixesTrainingVersions: Bool

  package init(
    studyRun: StudyRun, launch: Launch, archivesOldResults: Bool = false, mixesTrainingVersions: Bool = false
  ) throws {
    device = try launch.settings.device(for: studyRun.study.device)
    self.studyRun = studyRun
    self.launch = launch
    self.archivesOldResults = archivesOldResults
    self.mixesTrainingVersions = mixesTrainingVersions
  }

  var directory: URL { studyRun.directory }

  var settings: LaunchSettings { launch.settings }

  /// The estimated size of the output directory in bytes, without the limits of `--trials` and `--images`.
  var estimatedBytes: Double { studyRun.study.fullStudyBytes(like: studyRun.trials) }

  /// Runs or submits the study.
  /// - Parameter retry: the finished trials to train again.
  /// - Throws: the `ExitRequest` of the study's state if it ends without being complete.
  package func start(retrying retry: TrialRetry? = nil) throws {
    switch settings.backend {
    case .kubernetes: try KubernetesSession(self).start(retrying: retry)
    case .slurm: try SlurmSession(self).submit(retrying: retry)
    case .local, .hosts, .externalWorkers:
      try prepareNextRun(retrying: retry)
      let ending = try CoordinatorSession(self).run()
      ending.logAndRunHook(of: settings)
      try ending.requireComplete()
    }
  }

  /// Checks that a study may run again, removes what its previous run has left on a cluster, and requeues trials.
  func prepareNextRun(retrying retry: TrialRetry?) throws {
    try BatchSystem.submittedJobs(of: directory)?.cleanUpPreviousSubmission()
    try checkTrainingVersion(retrying: retry)
    try retry?.requeue(in: directory)
    if studyRun.isResumed { Logger.console.info("\(launch.resumptionMessage)") }
  }

  /// Throws `HeatsweepError` if this version trains differently, unless the user accepts that. Call it before anything
  /// is written, so that the version that started the study can still finish it.
  func checkTrainingVersion(retrying retry: TrialRetry? = nil) throws {
    let retried = try retry?.selectedTrials(of: StudyDirectory(directory)).map(\.number) ?? []
    guard let change = TrainingChange(in: studyRun, retried: Set(retried)) else { return }
    guard mixesTrainingVersions else {
      throw HeatsweepError(
        """
        \(directory.path): \(change). Finish the study with that heatsweep, run its study file with another --output, \
        or add --mix-training-versions to continue anyway
        """)
    }
    Logger.console.warning("\(change)")
  }

  /// Applies the edits of the study file since the last run to the output directory, or archives its results.
  func prepareDirectory() throws {
    try StudyDirectory.checkForUnrelatedFiles(in: directory)
    guard StudyDirectory.containsStudy(directory) else { return }
    let lock = try StudyStore.lock(directory)
    defer { withExtendedLifetime(lock) {} }
    do {
      let changes = try ProgressLine.showing("Checking the stored trials", during: studyRun.applyEdits)
      if let changes { Logger.console.info("\(changes)") }
    } catch let conflict as EditConflict {
      guard archivesOldResults else { throw HeatsweepError("\(directory.path): \(conflict.message)") }
      try archiveResults(because: conflict)
    }
  }

  func warnOfDiskSpace() {
    guard let warning = DiskSpace(directory: directory).warning(forStudyOf: estimatedBytes) else { return }
    Logger.console.warning("\(warning)")
  }

  /// Logs the warnings about the design of the study and about its datasets.
  func logWarnings(about datasets: [DatasetRecord]) {
    let study = studyRun.study
    var lines = study.statisticalPowerWarning.map { [$0] } ?? []
    lines += study.foldNotes
    lines += study.modelWarnings.map { "warning: \($0)" }
    lines += study.lines(for: datasets.warnings, in: studyRun.file)
    Logger.console.log(level: .info, lines: lines)
  }

  /// Renames the output directory by appending the first free number.
  private func archiveResults(because conflict: EditConflict) throws {
    func archive(_ number: Int) -> URL {
      directory.deletingLastPathComponent().appending(path: "\(directory.lastPathComponent).\(number)")
    }

    let number = (1...).first { !FileManager.default.fileExists(atPath: archive($0).path) } ?? 1
    try FileManager.default.moveItem(at: directory, to: archive(number))
    Logger.console.info(
      """
      since the last run, the images or settings have changed (\(conflict.changeList)); training new models. The \
      earlier results are now in \(archive(number).relativePath)
      """)
  }
}
