import Coordination
import Files
import Foundation
import Logging
import Processes
import Terminal

/// Stops the Jobs, fetches the results and deletes the cluster's objects. `advance` is the state machine for this.
extension KubernetesJobs {
  /// Copies the results so far from the running coordinator, unless the output directory has all of them.
  package func fetchSnapshot() throws {
    // The first check avoids creating a lock file for a study that is not on Kubernetes.
    guard try activeSubmissionName != nil else { return }
    try withLock { progress in
      guard try activeSubmissionName != nil else { return }
      let (kubectl, pod) = try coordinatorPod()
      try download(from: pod, kubectl, progress)
    }
  }

  /// Whether the cluster may have objects of the study, and no other process is uploading or downloading it.
  package var needsCleanup: Bool { (try? readRecord()) != nil && FileLock.holder(lockPath) == nil }

  /// Makes one attempt to fetch the results and delete the objects, if the Jobs have ended or are being stopped. Does
  /// nothing while another command transfers the study.
  /// - Returns: whether this call has fetched the results.
  /// - Throws: `KubernetesError` if a later attempt may succeed.
  @discardableResult package func finalizeIfEnded() throws -> Bool {
    guard try readRecord() != nil, let lock = try FileLock.acquire(lockPath) else { return false }
    defer { withExtendedLifetime(lock) {} }
    guard var record = try readRecord() else { return false }
    let wasFetched = record.phase == .fetched
    do {
      try withProgress { try advance(&record, stopsJobs: false, $0) }
    } catch let error as KubernetesError where !record.phase.mayHaveUnfetchedResults {
      // The directory has all results, so objects that could not be deleted are only worth a warning.
      Logger.console.warning("\(error)")
    }
    return record.phase == .fetched && !wasFetched
  }

  @discardableResult package func cancel() throws -> Bool {
    guard try readRecord() != nil else { return false }
    do {
      try advanceWithRetries(stopsJobs: true)
    } catch let error as KubernetesError where error.recoverySuggestion == nil {
      throw error.suggesting("the study is still running. To stop it, run again: \(command("stop"))")
    }
    return true
  }

  /// Makes the next `finalizeIfEnded` stop the Jobs, and keeps the reason for `heatsweep status`.
  package func fail(reason: String) throws {
    try withLock { _ in
      guard var record = try readRecord(), record.phase == .submitted else { return }
      try record.write(phase: .stopping(failure: reason.sanitized(maxLength: 1000)), in: directory)
    }
  }

  package func cleanUpPreviousSubmission() throws {
    guard try readRecord() != nil else { return }
    try advanceWithRetries(stopsJobs: false)
    guard try readRecord() != nil else { return }
    try requireNoCoordinator(in: queue())
    throw HeatsweepError("\(directory.path): the study is still on Kubernetes; see: \(command("status"))")
  }

  /// Discards the record of a submission whose objects were deleted. The directory keeps the results that it has.
  package func discardRecord(of submission: KubernetesSubmission) throws {
    guard (try? self.submission)?.name == submission.name else { return }
    try withLock { _ in
      guard try self.submission?.name == submission.name else { return }
      try DurableFile.removeIfPresent(failurePath)
      try KubernetesRecord.remove(in: directory)
    }
  }

  /// Waits for the lock, and repeats `advance` after transient errors.
  private func advanceWithRetries(stopsJobs: Bool) throws {
    try withLock { progress in
      try progress.retrying {
        guard var record = try readRecord() else { return }
        try advance(&record, stopsJobs: stopsJobs, progress)
      }
    }
  }

  /// Moves the record through its phases as far as possible. The caller must hold the lock.
  ///
  ///     submitted ──> stopping or ended ──> fetched ──> (objects and record deleted)
  ///     submitting ───────────────────────────────────> (objects and record deleted)
  ///
  /// Each phase is stored before its work begins. So any command can resume after an error or a crash, and the volume
  /// is deleted only in a phase in which the directory has all results.
  /// - Parameter stopsJobs: whether to stop Jobs that are still running, instead of leaving the record `submitted`.
  private func advance(_ record: inout KubernetesRecord, stopsJobs: Bool, _ progress: StepProgress) throws {
    while true {
      switch record.phase {
      case .submitted:
        guard let next = try phaseAfterSubmitted(record, stopsJobs: stopsJobs) else { return }
        try record.write(phase: next, in: directory)
      case .stopping(failure: nil):
        try stopJobsAndDownload(for: record, progress)
        // A stop on request is not a failure, whatever the downloaded file says.
        try DurableFile.removeIfPresent(failurePath)
        try record.write(phase: .fetched, in: directory)
      case .stopping(let failure), .ended(let failure):
        try stopJobsAndDownload(for: record, progress)
        // The failure that Kubernetes has reported replaces the downloaded one.
        if let failure { try DurableFile.write(Data(failure.utf8), to: failurePath) }
        try record.write(phase: .fetched, in: directory)
      case .submitting, .fetched:
        return try deleteUnneededObjects(of: record)
      }
    }
  }

  /// Queries the Jobs, and returns `ended` or `stopping`; `nil` if they keep running.
  private func phaseAfterSubmitted(_ record: KubernetesRecord, stopsJobs: Bool) throws -> KubernetesRecord.Phase? {
    let objects = try makeSubmission(for: record).objects()
    if objects.hasTrainingEnded {
      try requireVolume(of: record, in: objects)
      return .ended(failure: objects.failure(of: .coordinator) ?? objects.failure(of: .workers))
    }
    guard stopsJobs else { return nil }
    try requireOwnership(record, objects)
    return .stopping(failure: nil)
  }

  /// Stops and deletes the Jobs, and downloads the study from the volume.
  private func stopJobsAndDownload(for record: KubernetesRecord, _ progress: StepProgress) throws {
    defer { progress.line.update(nil) }
    let submission = makeSubmission(for: record)
    let advice = "the volume keeps the results. To fetch them, run: \(command("status")) --watch"
    try storingError(in: record, advice: advice) {
      let objects = try submission.objects()
      try requireVolume(of: record, in: objects)
      if !objects.hasTrainingEnded {
        try requireOwnership(record, objects)
        try submission.stopWorkers(progress)
      }
      try submission.deleteJobs([.coordinator, .workers], progress)
      let pod = try submission.transferPod(waitsUntilScheduled: false, progress)
      try download(from: pod, submission.kubectl, progress)
    }
    // If the directory was moved during the download, it may lack results, so the volume has to be kept.
    guard try readRecord() != nil else {
      throw HeatsweepError("\(directory.path): was moved or deleted; to find its study, run: heatsweep list")
    }
  }

  private func download(from pod: String, _ kubectl: Kubectl, _ progress: StepProgress) throws {
    try progress.show("Listing the results")
    try kubectl.execute(["pod", "send"], in: pod) { channel in
      try StudyTransfer(of: directory).receive(
        from: channel, progress: progress.copyProgressHandler(for: "the results"))
    }
  }

  /// Deletes the objects of a submission that was interrupted, or whose results were fetched.
  private func deleteUnneededObjects(of record: KubernetesRecord) throws {
    let name = record.submission.name
    let advice = "all results are here. To delete \(name) on the cluster, run: \(command("stop"))"
    try storingError(in: record, advice: advice) { try deleteObjects(of: record) }
    if record.phase == .submitting {
      Logger.console.notice("the submission of \(name) to Kubernetes was interrupted, and was rolled back")
    }
  }

  /// Calls `step`. Stores the reason of a `KubernetesError` for `heatsweep status`, and rethrows it with `advice`.
  private func storingError(in record: KubernetesRecord, advice: String, _ step: () throws -> Void) throws {
    do {
      try step()
    } catch let error as KubernetesError {
      var record = record
      try record.write(phase: record.phase, problem: error.reason, in: directory)
      throw error.suggesting(advice)
    }
  }

  /// Deletes the record, and all objects unless another directory or user owns them. All results must be fetched.
  func deleteObjects(of record: KubernetesRecord) throws {
    let submission = makeSubmission(for: record)
    if try owns(record, submission.objects()) {
      try submission.deleteAll()
    } else if record.isSubmittedDirectory(directory) {
      Logger.console.notice("not deleting \(submission.name), which another user has submitted and has to remove")
    } else {
      Logger.console.notice("not deleting \(submission.name): this directory is a copy of \(record.path.firstLine)")
    }
    try KubernetesRecord.remove(in: directory)
  }

  /// Throws if the volume is missing. The study may still run, since the kubectl context may now be another cluster.
  private func requireVolume(of record: KubernetesRecord, in objects: SubmissionObjects) throws {
    guard objects.volumeClaim == nil else { return }
    throw HeatsweepError(
      """
      \(directory.path): its volume \(record.submission.name)-volume is not in \(record.submission.kubectl); \
      check KUBECONFIG. If it was deleted, continue with the local results: \(command("remove"))
      """)
  }

  /// Returns whether this user has submitted the objects, from this directory.
  private func owns(_ record: KubernetesRecord, _ objects: SubmissionObjects) throws -> Bool {
    guard record.isSubmittedDirectory(directory) else { return false }
    return try objects.owner.map { try $0 == makeSubmission(for: record).kubectl.user() } ?? true
  }

  private func requireOwnership(_ record: KubernetesRecord, _ objects: SubmissionObjects) throws {
    guard try !owns(record, objects) else { return }
    throw HeatsweepError(
      """
      \(directory.path): only \(objects.owner?.firstLine ?? "its owner") can stop the study, from the directory \
      \(record.path.firstLine); see 'heatsweep list'
      """)
  }
}
