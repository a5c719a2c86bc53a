import Coordination
import Files
import Foundation
import Logging
import Processes
import Terminal

/// Fetches the results and deletes the cluster's objects. Any command can continue from any phase of the record.
extension KubernetesJobs {
  /// Copies the results so far from the running coordinator, unless the output directory has all of them.
  package func fetchSnapshot() throws {
    guard try activeName != nil else { return }
    try withLock { progress in
      guard try activeName != nil else { return }
      let (kubectl, pod) = try coordinatorPod()
      try download(from: pod, kubectl, progress)
    }
  }

  /// Whether the cluster may have objects of the study, and no command is transferring it.
  package var needsCleanup: Bool { (try? record()) != nil && FileLock.holder(lockPath) == nil }

  /// Makes one attempt to fetch the results if the Jobs have ended, and to delete what is left on the cluster. Does
  /// nothing while another command transfers the study.
  /// - Returns: whether this call has fetched the results.
  /// - Throws: `KubernetesError` if a later attempt may succeed.
  @discardableResult package func fetchIfEnded() throws -> Bool {
    guard try record() != nil, let lock = try FileLock.acquire(lockPath) else { return false }
    defer { withExtendedLifetime(lock) {} }
    let wasOnVolume = try activeName != nil
    do {
      try withProgress(advance)
    } catch let error as KubernetesError {
      // Once the results are fetched, objects that could not be deleted are only worth a warning.
      guard try activeName == nil else { throw error }
      Logger.console.warning("\(error)")
    }
    return try wasOnVolume && activeName == nil
  }

  @discardableResult package func cancel() throws -> Bool {
    guard try record() != nil else { return false }
    do {
      try withLock { progress in
        try progress.retrying {
          try requestStop()
          try advance(progress)
        }
      }
    } catch let error as KubernetesError where error.fix == nil {
      throw KubernetesError(error.reason, fix: "the study goes on. To stop it, run again: \(command("stop"))")
    }
    return true
  }

  /// Makes the next `fetchIfEnded` end the Jobs, and keeps the reason for `status`.
  package func fail(reason: String) throws {
    try withLock { _ in
      guard let record = try record(), record.phase == .submitted else { return }
      try record.write(phase: .stopping(failure: reason.sanitized(maxLength: 1000)), in: directory)
    }
  }

  package func cleanUpPreviousSubmission() throws {
    guard try record() != nil else { return }
    try withLock { progress in try progress.retrying { try advance(progress) } }
    guard try record() != nil else { return }
    try requireNoCoordinator(in: queue())
    throw HeatsweepError("\(directory.path): the study is still on Kubernetes; see: \(command("status"))")
  }

  /// Discards the record of a submission whose objects were deleted. The directory keeps the results that it has.
  package func discardRecord(of submission: KubernetesSubmission) throws {
    guard (try? self.submission)?.name == submission.name else { return }
    try withLock { _ in
      guard try self.submission?.name == submission.name else { return }
      unlink(failurePath)
      KubernetesRecord.remove(in: directory)
    }
  }

  private func requestStop() throws {
    guard let record = try record(), record.phase == .submitted else { return }
    let objects = try record.submission.objects()
    guard !objects.hasEnded else { return }
    try requireOwnership(record, objects)
    try record.write(phase: .stopping(failure: nil), in: directory)
  }

  /// Completes one phase of the record after the other, until the objects are deleted or the Jobs are still running.
  private func advance(_ progress: StepProgress) throws {
    while let record = try record() {
      switch record.phase {
      case .submitted:
        let objects = try record.submission.objects()
        guard objects.hasEnded else { return }
        try requireVolume(of: record.submission, in: objects)
        let failure = objects.failure(of: .coordinator) ?? objects.failure(of: .workers)
        try record.write(phase: .ended(failure: failure), in: directory)
      case .stopping, .ended:
        let fix = "the volume keeps the results. To fetch them, run: \(command("status")) --watch"
        try storingProblem(in: record, fix: fix) { try fetchResults(of: record, progress) }
        try finishFetch(of: record)
      case .submitting, .fetched:
        let name = record.submission.name
        let fix = "all results are here. To delete \(name) on the cluster, run: \(command("stop"))"
        try storingProblem(in: record, fix: fix) { try deleteObjects(of: record) }
        guard record.phase == .submitting else { return }
        return Logger.console.notice("the submission of \(name) to Kubernetes was interrupted, and is undone")
      }
    }
  }

  /// Performs a step. If the cluster fails, stores the reason for `status`, and throws the error with a fix.
  private func storingProblem(in record: KubernetesRecord, fix: String, _ step: () throws -> Void) throws {
    do {
      try step()
    } catch let error as KubernetesError {
      try record.write(phase: record.phase, problem: error.reason, in: directory)
      throw KubernetesError(error.reason, isPermanent: error.isPermanent, fix: fix)
    }
  }

  private func fetchResults(of record: KubernetesRecord, _ progress: StepProgress) throws {
    let submission = record.submission
    let objects = try submission.objects()
    try requireVolume(of: submission, in: objects)
    if !objects.hasEnded {
      try requireOwnership(record, objects)
      try submission.stopWorkers(progress)
    }
    try submission.deleteJobs([.coordinator, .workers], progress)
    let pod = try submission.transferPod(timeout: KubernetesTiming.podTimeout, progress)
    try download(from: pod, submission.kubectl, progress)
  }

  private func download(from pod: String, _ kubectl: Kubectl, _ progress: StepProgress) throws {
    try progress.show("Listing the results")
    try kubectl.execute(["pod", "send"], in: pod) { stream in
      try StudyCopy(of: directory).receive(from: stream, progress: progress.showingCopy(of: "the results"))
    }
  }

  /// Replaces the failure file that came from the volume if the record has a more specific outcome.
  private func finishFetch(of record: KubernetesRecord) throws {
    guard try self.record() != nil else {
      throw HeatsweepError("\(directory.path): was moved or deleted; to find its study, run: heatsweep list")
    }
    switch record.phase {
    case .stopping(let failure?), .ended(let failure?): try DurableFile.write(Data(failure.utf8), to: failurePath)
    case .stopping(nil): unlink(failurePath)
    default: break
    }
    try record.write(phase: .fetched, in: directory)
  }

  /// Deletes the record, and all objects unless they belong to another directory. This one must have all results.
  func deleteObjects(of record: KubernetesRecord) throws {
    let submission = record.submission
    if try owns(record, submission.objects()) {
      try submission.deleteAll()
    } else {
      Logger.console.notice(
        "this is a copy of \(record.path.firstLine), for which \(submission.name) is kept; see 'heatsweep list'")
    }
    KubernetesRecord.remove(in: directory)
  }

  /// Without the volume, missing Jobs prove nothing, since the context's name may now refer to another cluster.
  private func requireVolume(of submission: KubernetesSubmission, in objects: SubmissionObjects) throws {
    guard objects.claim == nil else { return }
    throw HeatsweepError(
      """
      \(directory.path): its volume \(submission.name)-volume is not in \(submission.kubectl); check KUBECONFIG. \
      If it was deleted, go on with the results that are here: \(command("remove"))
      """)
  }

  /// Returns whether this user has submitted the objects, from this directory.
  private func owns(_ record: KubernetesRecord, _ objects: SubmissionObjects) throws -> Bool {
    guard record.isOriginal(directory) else { return false }
    return try objects.owner.map { try $0 == record.submission.kubectl.user() } ?? true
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
