import Cluster
import Coordination
import Files
import Foundation
import Launchers
import Logging
import StudyRuns
import Terminal

/// Starts a study on the backend that the options select: this machine, SSH hosts, Slurm or Kubernetes.
package struct StudySession: Sendable {
  /// What to train: the study, its trials and its output directory.
  let studyRun: StudyRun

  /// Where and how to train it.
  let launch: LaunchConfiguration

  /// The device of the workers, from the study file and the options.
  let device: DeviceSetting

  /// Whether the user accepts that an upgrade of heatsweep trains the remaining trials differently.
  let allowsMixedTrainingVersions: Bool

  package init(studyRun: StudyRun, launch: LaunchConfiguration, allowsMixedTrainingVersions: Bool = false) throws {
    try OutputDirectory(studyRun.directory).check()
    device = try launch.options.device(for: studyRun.study.device)
    self.studyRun = studyRun
    self.launch = launch
    self.allowsMixedTrainingVersions = allowsMixedTrainingVersions
  }

  var directory: URL { studyRun.directory }

  var settings: LaunchSettings { launch.settings }

  /// Runs or submits the study.
  /// - Parameter retry: the finished trials to train again.
  /// - Throws: the `ExitRequest` of the study's state if it ends without being complete.
  package func start(retrying retry: TrialRetry? = nil, releasing claim: DirectoryClaim? = nil) throws {
    switch settings.backend {
    case .local, .hosts, .externalWorkers:
      // The study of a coordinator that has started meanwhile would pass for an edit.
      try StudyStore.requireUnlocked(directory)
      try prepareNextRun(retrying: retry)
      // The coordinator reports the error of a store that cannot be read.
      let hadEnded = (try? studyRun.hasEnded()) == true
      let outcome = try CoordinatorSession(session: self, releasing: claim).run()
      // Running a study that has ended only writes its report again, which is not another ending.
      if !hadEnded || outcome.state == .failed { outcome.logAndRunHook(of: settings) }
      try outcome.requireComplete()
    case .slurm:
      try SlurmSession.requireSbatch()
      try prepareNextRun(retrying: retry)
      try SlurmSession(session: self).submit()
    case .kubernetes where launch.mode == .dryRun:
      try printKubernetesManifests()
    case .kubernetes:
      let kubernetes = KubernetesSession(session: self)
      // A study that is running there already is only monitored.
      if try retry != nil || !kubernetes.canAttach() { try prepareNextRun(retrying: retry) }
      try kubernetes.run()
    }
  }

  /// Ends the previous run, checks that the study may continue, and requeues the trials of `retry`.
  private func prepareNextRun(retrying retry: TrialRetry?) throws {
    try studyRun.requireOnlyGrowth()
    // This downloads the results from Kubernetes that the next steps read.
    try BatchSystem.submittedJobs(of: directory)?.cleanUpPreviousSubmission()
    try checkTrainingVersion(retrying: retry)
    try retry?.requeue(in: directory)
    guard studyRun.file == nil else { return }
    let location = settings.backend == .local ? " on this machine" : ""
    let options = settings.options.isEmpty ? "" : " with \(settings.text)"
    Logger.console.info("resuming\(location)\(options)")
  }

  /// Stores the launch options, and logs those that the run of a study file has kept from the previous run.
  func storeLaunch() throws {
    if studyRun.file != nil, !launch.inheritedSettings.options.isEmpty {
      Logger.console.info("keeping the options of the previous run: \(launch.inheritedSettings.text)")
    }
    try StoredLaunch.write(launch, to: directory)
  }

  /// Throws `HeatsweepError` if the training algorithm has changed since the study began, unless the user accepts that.
  /// It changes nothing, so that the earlier version of heatsweep can still finish a study that is rejected.
  func checkTrainingVersion(retrying retry: TrialRetry? = nil) throws {
    let retried = try retry?.selectedTrials(of: StudyDirectory(directory)).map(\.number) ?? []
    guard let mismatch = TrainingVersionMismatch(in: studyRun, retried: Set(retried)) else { return }
    guard allowsMixedTrainingVersions else {
      throw HeatsweepError(
        """
        \(directory.path): \(mismatch). Finish the study with the version that began it, run its study file with \
        another --output, or add --mix-training-versions to continue anyway
        """)
    }
    Logger.console.warning("\(mismatch)")
  }

  /// Applies the edits of the study file since the last run to the output directory.
  /// A backend calls this after it has found its GPU or cluster, so that a failure to do so changes nothing.
  func applyStudyEdits() throws {
    try StudyDirectory.checkForUnrelatedFiles(in: directory)
    guard StudyDirectory.containsStudy(directory) else { return }
    // The lock would change a directory that this version cannot read.
    _ = try StoreHeader(directory: directory)
    let lock = try StudyStore.lock(directory)
    defer { withExtendedLifetime(lock) {} }
    try StoredLaunch.extendTrust(to: studyRun.sweep, in: directory)
    let changes = try ProgressLine.showing("Checking the stored trials", during: studyRun.applyEdits)
    guard let changes else { return }
    Logger.console.info("\(changes)")
    logWarnings(about: (try? studyRun.study.datasetRecords(from: studyRun.datasets)) ?? [])
  }
}
