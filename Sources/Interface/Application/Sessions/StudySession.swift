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

/// Starts a study on the backend that the options select. Each backend first calls `prepareNextRun(retrying:)`, and
/// then `applyStudyEdits()`, before it stores the study in the output directory.
package struct StudySession {
  let studyRun: StudyRun
  let launch: LaunchConfiguration

  /// The device of the workers, from the study file and the options.
  let device: DeviceSetting

  /// Whether results that were produced with different images or settings are moved aside instead of causing an error.
  /// This suits the study that is generated for a folder, to which users add images.
  private let archivesOldResults: Bool

  /// Whether the user accepts that an upgrade of heatsweep trains the remaining trials differently.
  let allowsMixedTrainingVersions: Bool

  package init(
    studyRun: StudyRun, launch: LaunchConfiguration, archivesOldResults: Bool = false,
    allowsMixedTrainingVersions: Bool = false
  ) throws {
    device = try launch.parsed.device(for: studyRun.study.device)
    self.studyRun = studyRun
    self.launch = launch
    self.archivesOldResults = archivesOldResults
    self.allowsMixedTrainingVersions = allowsMixedTrainingVersions
  }

  var directory: URL { studyRun.directory }

  var settings: LaunchSettings { launch.settings }

  /// The estimated size of the output directory in bytes, without the limits of `--trials` and `--images`.
  var estimatedFullStudyBytes: Double { studyRun.study.fullStudyBytes(like: studyRun.trials) }

  /// Runs or submits the study.
  /// - Parameter retry: the finished trials to train again.
  /// - Throws: the `ExitRequest` of the study's state if it ends without being complete.
  package func start(retrying retry: TrialRetry? = nil) throws {
    switch settings.backend {
    case .kubernetes: try KubernetesSession(self).start(retrying: retry)
    case .slurm: try SlurmSession(session: self).submit(retrying: retry)
    case .local, .hosts, .externalWorkers:
      try prepareNextRun(retrying: retry)
      let outcome = try CoordinatorSession(self).run()
      outcome.logAndRunHook(of: settings)
      try outcome.requireComplete()
    }
  }

  /// Checks that a study may run again, removes what its previous run has left on a cluster, and requeues trials.
  func prepareNextRun(retrying retry: TrialRetry?) throws {
    try BatchSystem.submittedJobs(of: directory)?.cleanUpPreviousSubmission()
    try checkTrainingVersion(retrying: retry)
    try retry?.requeue(in: directory)
    guard case .outputDirectory = studyRun.origin else { return }
    let place = settings.backend == .local ? " on this machine" : ""
    let options = settings.options.isEmpty ? "" : " with \(settings.text)"
    Logger.console.info("resuming\(place)\(options)")
  }

  /// Throws `HeatsweepError` if the training algorithm has changed since the study began, unless the user accepts that.
  /// Call it before anything is written, so that the earlier version of heatsweep can still finish the study.
  func checkTrainingVersion(retrying retry: TrialRetry? = nil) throws {
    let retried = try retry?.selectedTrials(of: StudyDirectory(directory)).map(\.number) ?? []
    guard let change = TrainingVersionMismatch(in: studyRun, retried: Set(retried)) else { return }
    guard allowsMixedTrainingVersions else {
      throw HeatsweepError(
        """
        \(directory.path): \(change). Finish the study with the version that began it, run its study file with \
        another --output, or add --mix-training-versions to continue anyway
        """)
    }
    Logger.console.warning("\(change)")
  }

  /// Applies the edits of the study file since the last run to the output directory, or archives its results.
  func applyStudyEdits() throws {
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
    guard let warning = DiskSpace(directory: directory).warning(forStudyOf: estimatedFullStudyBytes) else { return }
    Logger.console.warning("\(warning)")
  }

  /// Logs notes on the design of the study and on its datasets. Lines that are warnings say so themselves.
  func logWarnings(about datasets: [DatasetRecord]) {
    let study = studyRun.study
    var lines = [study.statisticalPowerWarning].compactMap(\.self) + study.foldNotes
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
