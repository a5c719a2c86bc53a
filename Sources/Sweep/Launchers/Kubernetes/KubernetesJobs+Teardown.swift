import Coordination
import Files
import Foundation
import Logging
import Processes
import Terminal

/// Fetches the results and deletes the cluster's objects. Any command can resume from the stored `KubernetesRecord`.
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

  /// Makes one attempt to fetch the results if the Jobs have ended, and to delete what is left on the cluster. Does
  /// nothing while another command transfers the study.
  /// - Returns: whether this call has fetched the results.
  /// - Throws: `KubernetesError` if a later attempt may succeed.
  @discardableResult package func fetchIfEnded() throws -> Bool {
    guard try readRecord() != nil, let lock = try FileLock.acquire(lockPath) else { return false }
    defer { withExtendedLifetime(lock) {} }
    try storeEndOfJobs(stopsJobs: false)
    let hasFetched = try withProgress(fetchResultsIfEnded)
    do {
      try deleteUnneededObjects()
    } catch let error as KubernetesError {
      // The directory has all results, so objects that could not be deleted are only worth a warning.
      Logger.console.warning("\(error)")
    }
    return hasFetched
  }

  @discardableResult package func cancel() throws -> Bool {
    guard try readRecord() != nil else { return false }
    do {
      try tearDown(stopsJobs: true)
    } catch let error as KubernetesError where error.recoverySuggestion == nil {
      let fix = "the study is still running. To stop it, run again: \(command("stop"))"
      throw KubernetesError(error.reason, isPermanent: error.isPermanent, fix: fix)
    }
    return true
  }

  /// Makes the next `fetchIfEnded` end the Jobs, and keeps the reason for `heatsweep status`.
  package func fail(reason: String) throws {
    try withLock { _ in
      guard let record = try readRecord(), record.phase == .submitted else { return }
      try record.write(phase: .stopping(failure: reason.sanitized(maxLength: 1000)), in: directory)
    }
  }

  package func cleanUpPreviousSubmission() throws {
    guard try readRecord() != nil else { return }
    try tearDown(stopsJobs: false)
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

  /// Fetches the results and deletes the objects if the Jobs have ended or `stopsJobs`. Waits for the lock; retries.
  private func tearDown(stopsJobs: Bool) throws {
    try withLock { progress in
      try progress.retrying {
        try storeEndOfJobs(stopsJobs: stopsJobs)
        _ = try fetchResultsIfEnded(progress)
        try deleteUnneededObjects()
      }
    }
  }

  /// Advances the record from the phase `submitted` if the Jobs have ended, or are to be stopped.
  private func storeEndOfJobs(stopsJobs: Bool) throws {
    guard let record = try readRecord(), record.phase == .submitted else { return }
    let objects = try connect(to: record).objects()
    if objects.hasTrainingEnded {
      try requireVolume(of: record, in: objects)
      let failure = objects.failure(of: .coordinator) ?? objects.failure(of: .workers)
      try record.write(phase: .ended(failure: failure), in: directory)
    } else if stopsJobs {
      try requireOwnership(record, objects)
      try record.write(phase: .stopping(failure: nil), in: directory)
    }
  }

  /// Advances the record from the phase `stopping` or `ended` to `fetched`. Returns whether it has done so.
  private func fetchResultsIfEnded(_ progress: StepProgress) throws -> Bool {
    guard let record = try readRecord() else { return false }
    switch record.phase {
    case .submitting, .submitted, .fetched: return false
    case .stopping(let failure), .ended(let failure):
      try stopJobsAndDownload(for: record, progress)
      // The failure that Kubernetes has reported replaces the downloaded one. A stop on request is not a failure.
      if let failure { try DurableFile.write(Data(failure.utf8), to: failurePath) }
      if record.phase == .stopping(failure: nil) { try DurableFile.removeIfPresent(failurePath) }
      try record.write(phase: .fetched, in: directory)
      return true
    }
  }

  /// Ends the Jobs, and downloads the study from the volume.
  private func stopJobsAndDownload(for record: KubernetesRecord, _ progress: StepProgress) throws {
    let submission = connect(to: record)
    let fix = "the volume keeps the results. To fetch them, run: \(command("status")) --watch"
    try storingError(in: record, fix: fix) {
      let objects = try submission.objects()
      try requireVolume(of: record, in: objects)
      if !objects.hasTrainingEnded {
        try requireOwnership(record, objects)
        try submission.stopWorkers(progress)
      }
      try submission.deleteJobs([.coordinator, .workers], progress)
      let pod = try submission.transferPod(waitsForNode: false, progress)
      try download(from: pod, submission.kubectl, progress)
    }
    // If the directory was moved during the download, it may lack results, so the volume has to be kept.
    guard try readRecord() != nil else {
      throw HeatsweepError("\(directory.path): was moved or deleted; to find its study, run: heatsweep list")
    }
  }

  private func download(from pod: String, _ kubectl: Kubectl, _ progress: StepProgress) throws {
    try progress.show("Listing the results")
    try kubectl.execute(["pod", "send"], in: pod) { stream in
      try StudyCopy(of: directory).receive(from: stream, progress: progress.copyProgressHandler(for: "the results"))
    }
  }

  /// Deletes the objects of a submission that was interrupted, or whose results were fetched.
  private func deleteUnneededObjects() throws {
    guard let record = try readRecord(), !record.phase.mayHaveUnfetchedResults else { return }
    let name = record.submission.name
    let fix = "all results are here. To delete \(name) on the cluster, run: \(command("stop"))"
    try storingError(in: record, fix: fix) { try deleteObjects(of: record) }
    if record.phase == .submitting {
      Logger.console.notice("the submission of \(name) to Kubernetes was interrupted, and was rolled back")
    }
  }

  /// Calls `step`. Stores the reason of a `KubernetesError` for `heatsweep status`, and rethrows it with `fix`.
  private func storingError(in record: KubernetesRecord, fix: String, _ step: () throws -> Void) throws {
    do {
      try step()
    } catch let error as KubernetesError {
      try record.write(phase: record.phase, problem: error.reason, in: directory)
      throw KubernetesError(error.reason, isPermanent: error.isPermanent, fix: fix)
    }
  }

  /// Deletes the record, and all objects unless another directory or user owns them. All results must be fetched.
  func deleteObjects(of record: KubernetesRecord) throws {
    let submission = connect(to: record)
    if try owns(record, submission.objects()) {
      try submission.deleteAll()
    } else if record.isSubmittedDirectory(directory) {
      Logger.console.notice(
        "not deleting \(submission.name), which another user has submitted; only they can remove it")
    } else {
      Logger.console.notice(
        "this directory is a copy of \(record.path.firstLine); not deleting \(submission.name), which belongs to it")
    }
    try KubernetesRecord.remove(in: directory)
  }

  /// Throws if the volume is missing. The study may still run, since the kubectl context may now be another cluster.
  private func requireVolume(of record: KubernetesRecord, in objects: SubmissionObjects) throws {
    guard objects.claim == nil else { return }
    throw HeatsweepError(
      """
      \(directory.path): its volume \(record.submission.name)-volume is not in \(record.submission.kubectl); \
      check KUBECONFIG. If it was deleted, continue with the local results: \(command("remove"))
      """)
  }

  /// Returns whether this user has submitted the objects, from this directory.
  private func owns(_ record: KubernetesRecord, _ objects: SubmissionObjects) throws -> Bool {
    guard record.isSubmittedDirectory(directory) else { return false }
    return try objects.owner.map { try $0 == connect(to: record).kubectl.user() } ?? true
  }

  private func requireOwnership(_ record: KubernetesRecord, _ objects: SubmissionObjects) throws {
    guard try !owns(record, objects) else { return }
    throw HeatsweepError(
      """
      \(directory.path): only \(objects.owner?.firstLine ?? "its owner") can stop the study, in \
      \(record.path.firstLine); see 'heatsweep list'
      """)
  }
}
