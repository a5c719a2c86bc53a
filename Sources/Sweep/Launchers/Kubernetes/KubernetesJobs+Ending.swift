import Coordination
import Files
import Foundation
import Logging
import Processes
import Terminal

/// The way of a study back into its directory. Any command can continue it from any phase of the record.
extension KubernetesJobs {
  /// Copies the results so far from the running coordinator, unless all are here.
  package func fetchSnapshot() throws {
    guard try activeName != nil else { return }
    try withLock { progress in
      guard try activeName != nil else { return }
      let (kubectl, pod) = try coordinatorPod()
      try download(from: pod, kubectl, progress)
    }
  }

  /// Whether the cluster may have objects of the study, and no command is moving it.
  package var isUnattended: Bool { (try? record()) != nil && FileLock.holder(lockPath) == nil }

  /// Makes one attempt to move the study back if its Jobs have ended, and to delete what is left on the cluster. Does
  /// nothing while another command moves it.
  /// - Returns: whether this call has fetched the results.
  /// - Throws: `KubernetesError` if a later attempt may succeed.
  @discardableResult package func fetchIfEnded() throws -> Bool {
    guard try record() != nil, let lock = try FileLock.acquire(lockPath) else { return false }
    defer { withExtendedLifetime(lock) {} }
    return try withProgress { progress in
      let hasFetched = try fetchResults(progress)
      do {
        try removeUnlessOnVolume()
      } catch let error as KubernetesError {
        Logger.console.warning("\(error)")
      }
      return hasFetched
    }
  }

  @discardableResult package func cancel() throws -> Bool {
    guard try record() != nil else { return false }
    do {
      try bringBack(stopsJobs: true)
    } catch var error as KubernetesError where error.fix == nil {
      error.fix = "the study goes on. To stop it, run again: \(command("stop"))"
      throw error
    }
    return true
  }

  /// Does what `fetchIfEnded` does, but waits for other commands, and makes several attempts.
  private func bringBack(stopsJobs: Bool) throws {
    try withLock { progress in
      try retrying(progress) {
        if stopsJobs { try requestStop() }
        _ = try fetchResults(progress)
        try removeUnlessOnVolume()
      }
    }
  }

  /// Makes the next `fetchIfEnded` end the Jobs, and keeps the reason for `status`.
  package func fail(reason: String) throws {
    try withLock { _ in
      guard var record = try record(), record.phase == .submitted else { return }
      try enter(.stopping(failure: reason.sanitized(maxLength: 1000)), &record)
    }
  }

  package func requireEnded() throws {
    guard try record() != nil else { return }
    try bringBack(stopsJobs: false)
    guard try record() != nil else { return }
    try requireNoCoordinator(in: queue())
    throw HeatsweepError("\(directory.path): the study is still on Kubernetes; see: \(command("status"))")
  }

  /// Lets the directory go on with the results that it has, since the objects of a submission were deleted.
  package func abandon(_ submission: KubernetesSubmission) throws {
    guard (try? self.submission)?.name == submission.name else { return }
    try withLock { _ in
      guard try self.submission?.name == submission.name else { return }
      unlink(failurePath)
      KubernetesRecord.remove(in: directory)
    }
  }

  private func requestStop() throws {
    guard var record = try record(), record.phase == .submitted else { return }
    let objects = try record.submission.objects()
    guard !objects.hasEnded else { return }
    try requireOwnership(record, objects)
    try enter(.stopping(failure: nil), &record)
  }

  /// Returns `false` if the directory has the results already, or if the study goes on.
  private func fetchResults(_ progress: Progress) throws -> Bool {
    guard var record = try record(), record.phase.isOnVolume else { return false }
    let submission = record.submission
    do {
      let objects = try submission.objects()
      guard objects.hasEnded || record.phase != .submitted else { return false }
      // The name of the context may now stand for another cluster, which says nothing about the Jobs.
      guard objects.claim != nil else {
        throw HeatsweepError(
          """
          \(directory.path): its volume \(submission.name)-volume is not in \(submission.kubectl); check KUBECONFIG. \
          If it was deleted, go on with the results that are here: \(command("remove"))
          """)
      }
      if record.phase == .submitted {
        try enter(.ended(failure: objects.failure(of: .coordinator) ?? objects.failure(of: .workers)), &record)
      }
      if !objects.hasEnded {
        try requireOwnership(record, objects)
        try submission.stopWorkers(progress: progress)
      }
      try submission.deleteJobs([.coordinator, .workers], progress: progress)
      try download(from: submission.transferPod(waitsForRoom: false, progress: progress), submission.kubectl, progress)
    } catch var error as KubernetesError {
      guard record.phase != .submitted else { throw error }
      record.problem = error.reason
      try record.write(in: directory)
      error.fix = "the volume keeps the results. To fetch them, run: \(command("status")) --watch"
      throw error
    }
    guard try self.record() != nil else {
      throw HeatsweepError("\(directory.path): was moved or deleted; to find its study, run: heatsweep list")
    }
    switch record.phase {
    case .stopping(let failure?), .ended(let failure?): try DurableFile.write(Data(failure.utf8), to: failurePath)
    case .stopping(nil): unlink(failurePath)
    default: break
    }
    try enter(.fetched, &record)
    return true
  }

  private func download(from pod: String, _ kubectl: Kubectl, _ progress: Progress) throws {
    try progress("Listing the results")
    try kubectl.execute(["pod", "send"], in: pod) { stream in
      try StudyCopy(of: directory).receive(from: stream) { try progress(Self.copyLine("the results", $0, $1)) }
    }
  }

  private func removeUnlessOnVolume() throws {
    guard var record = try record(), !record.phase.isOnVolume else { return }
    do {
      try remove(record)
    } catch var error as KubernetesError {
      record.problem = error.reason
      try record.write(in: directory)
      error.fix = "all results are here. To delete \(record.submission.name) on the cluster, run: \(command("stop"))"
      throw error
    }
    guard record.phase == .submitting else { return }
    Logger.console.notice("the submission of \(record.submission.name) to Kubernetes was interrupted, and is undone")
  }

  /// Deletes all objects, unless they belong to another directory. This one must have all results.
  func remove(_ record: KubernetesRecord) throws {
    let submission = record.submission
    if try owns(record, submission.objects()) {
      try submission.deleteAll()
    } else {
      Logger.console.notice(
        "this is a copy of \(record.path.firstLine), for which \(submission.name) is kept; see 'heatsweep list'")
    }
    KubernetesRecord.remove(in: directory)
  }

  /// Returns whether this user has submitted the objects, from this directory.
  private func owns(_ record: KubernetesRecord, _ objects: KubernetesObjects) throws -> Bool {
    guard record.isOriginal(directory) else { return false }
    return try objects.owner.map { try $0 == record.submission.kubectl.user() } ?? true
  }

  private func requireOwnership(_ record: KubernetesRecord, _ objects: KubernetesObjects) throws {
    guard try !owns(record, objects) else { return }
    throw HeatsweepError(
      """
      \(directory.path): only \(objects.owner?.firstLine ?? "its owner") can stop the study, in \
      \(record.path.firstLine); see 'heatsweep list'
      """)
  }
}
