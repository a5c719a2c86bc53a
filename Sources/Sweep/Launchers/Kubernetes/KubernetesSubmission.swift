import Coordination
import Documents
import Files
import Foundation
import Logging
import Terminal

/// The objects of one submission of a study on a cluster: finds them, waits for them, and deletes them.
///
/// Each operation starts from the current state of the cluster, so that it can be repeated after a `KubernetesError`.
package struct KubernetesSubmission {
  typealias Component = SubmissionObjects.Component
  private typealias StartResult = (state: SubmissionObjects.StartState, objects: SubmissionObjects)

  /// A persistent reference to a submission.
  struct Reference: Codable {
    let kubectl: Kubectl.Target
    let name: String
  }

  /// The resource types of its objects, for `kubectl get`. Secrets are omitted, since listing them is not required.
  static let resourceTypes = "jobs,pods,persistentvolumeclaims,services"

  package let kubectl: Kubectl

  /// The prefix of the names of its objects, such as `heatsweep-0123abcd`.
  package let name: String

  package static func isName(_ text: String) -> Bool {
    text.wholeMatch(of: /heatsweep-[0-9a-f]{8}/) != nil
  }

  var selector: String { "--selector=\(KubernetesManifests.instanceLabel)=\(name)" }

  private func job(_ component: Component) -> String {
    "job/\(name)-\(component)"
  }

  func objects() throws -> SubmissionObjects {
    let labeledObjects = try kubectl.list([Self.resourceTypes, selector])
    let objects = SubmissionObjects(labeledObjects)
    guard objects.needsEvents else { return objects }
    // Kubernetes reports a claim without a storage class as a normal event, not as a warning.
    let filters = ["type=Warning"] + (objects.volumeClaim?.isPending == true ? ["reason=FailedBinding"] : [])
    let events = try filters.flatMap { try kubectl.list(["events", "--field-selector=\($0)"]) }
    return SubmissionObjects(labeledObjects + events)
  }

  private func patch(_ component: Component, _ json: String) throws {
    try kubectl.run(["patch", job(component), "--type=merge", "--patch=\(json)"])
  }

  /// Makes each Job the owner of the other. Kubernetes deletes a Job soon after it has ended, and then deletes what it
  /// owns. So no pod outlives the study, although pods have no permissions and the user's machine may be off.
  private func setMutualOwners() throws {
    let objects = try objects()
    guard !objects.hasTrainingEnded else { return }
    for (component, other) in [(Component.workers, Component.coordinator), (.coordinator, .workers)] {
      guard let owner = objects.job(other), let uid = owner.metadata.uid else { continue }
      let reference = ["apiVersion": "batch/v1", "kind": "Job", "name": owner.name, "uid": uid]
      try patch(component, jsonLiteral(["metadata": ["ownerReferences": [reference]]]))
    }
  }

  /// Sets the number of workers once the coordinator runs, and waits until they have started or wait for a node.
  ///
  /// The number is reduced to what the quota admits. Otherwise, a pending worker would take the coordinator's part of
  /// the quota while its pod is replaced.
  /// - Throws: `HeatsweepError` if a pod cannot start.
  func startWorkers(count: Int, _ progress: StepProgress) throws {
    try setMutualOwners()
    var admitted = count
    while true {
      let coordinator = try requireStart(of: .coordinator, progress)
      if coordinator.objects.hasTrainingEnded { break }
      try patch(.workers, #"{"spec": {"suspend": false, "parallelism": \#(admitted), "completions": \#(admitted)}}"#)
      let workers = try requireStart(of: .workers, progress)
      guard case .limitedByQuota(let limit) = workers.state, limit < admitted else { break }
      admitted = limit
    }
    guard admitted < count else { return }
    Logger.console.warning("the quota of \(kubectl.target) has room for \(admitted) of \(count.counted("worker"))")
  }

  /// Waits for the pods of a Job. If they are blocked, throws `HeatsweepError`, which makes the submission fail.
  private func requireStart(of component: Component, _ progress: StepProgress) throws -> StartResult {
    let result = try awaitStart(of: component, waitsUntilScheduled: true, progress)
    guard case .blocked(let reason) = result.state else { return result }
    let fix = reason.fix.map { "; \($0)" } ?? ""
    throw HeatsweepError("\(kubectl.target): a pod of the \(component) cannot start: \(reason.message)\(fix)")
  }

  /// Stops the workers, which upload their checkpoints to the coordinator.
  func stopWorkers(_ progress: StepProgress) throws {
    try patch(.workers, #"{"spec": {"suspend": true}}"#)
    try awaitTermination(of: [.workers], progress)
  }

  /// Returns the name of a running file-transfer pod, which mounts the volume. The coordinator must not be running.
  ///
  /// A previous pod is reused, since it may have waited long for its node. The pod exits after an idle timeout.
  /// - Parameter waitsUntilScheduled: whether to wait without a time limit for a node to become free.
  func transferPod(waitsUntilScheduled: Bool, _ progress: StepProgress) throws -> String {
    let found = try objects()
    let annotation = found.volumeClaim?.metadata.annotations?[KubernetesManifests.transferAnnotation]
    guard let manifest = annotation.flatMap(KubernetesManifests.transferJob) else {
      throw HeatsweepError("\(kubectl.target): the volume \(name)-volume is gone, or lacks the transfer Job's manifest")
    }
    // A Job whose pod was rejected or cannot start is replaced, since Kubernetes would retry only after a backoff.
    let isBlocked = found.pendingReason(of: .transfer).map { $0.kind != .temporary } ?? false
    if found.hasEnded(.transfer) || isBlocked {
      if found.job(.transfer) != nil { try deleteJobs([.transfer], progress) }
      try kubectl.createIfMissing(manifest)
    }
    let (state, objects) = try awaitStart(of: .transfer, waitsUntilScheduled: waitsUntilScheduled, progress)
    if case .blocked(let reason) = state {
      let problem = "the pod of the transfer cannot start: \(reason.message)"
      throw KubernetesError(problem, isPermanent: reason.kind != .temporary, recoverySuggestion: reason.fix)
    }
    if let pod = objects.runningPod(of: .transfer) { return pod }
    if let failure = objects.failure(of: .transfer) { throw KubernetesError(failure, isPermanent: true) }
    throw KubernetesError("the file-transfer pod has not started")
  }

  /// Deletes Jobs, and waits until their pods have terminated.
  func deleteJobs(_ components: [Component], _ progress: StepProgress) throws {
    try delete(components.map(job))
    try awaitTermination(of: components, progress)
  }

  /// Deletes all objects, including the volume. The Service is last, so that `heatsweep list` finds any leftovers.
  func deleteAll() throws {
    try delete(Component.allCases.map(job) + ["pvc/\(name)-volume", "secret/\(name)-keys"])
    try delete(["service/\(name)-coordinator"])
    KubernetesInventory().remove(self)
  }

  /// Deletes all objects if they are the user's, with any results that were not fetched.
  /// - Parameter confirm: throws to keep everything. It gets the path that the output directory had, or `nil` if
  ///   none of the study's objects exist.
  package func remove(confirm: (_ directory: String?) throws -> Void) throws {
    let objects = try objects()
    let user = try kubectl.user()
    if let owner = objects.owner, owner != user {
      throw HeatsweepError("\(name): belongs to \(owner.firstLine), and you are \(user); only they can remove it")
    }
    try confirm(objects.directory?.firstLine)
    try deleteAll()
  }

  private func delete(_ objects: [String]) throws {
    try kubectl.run(["delete", "--ignore-not-found", "--wait=false"] + objects)
  }

  private func awaitTermination(of components: [Component], _ progress: StepProgress) throws {
    let start = ContinuousClock.now
    while true {
      let objects = SubmissionObjects(try kubectl.list(["pods", selector]))
      let remaining = components.filter { !objects.pods(of: $0).allSatisfy { $0.hasFailed || $0.hasSucceeded } }
      guard let first = remaining.first else { return }
      if .now - start > KubernetesTiming.podTimeout {
        // The pods of a failed node are listed until it is removed. Those of workers do not mount the volume.
        guard remaining == [.workers] else {
          throw KubernetesError("\(kubectl.target): the pods of \(name) did not terminate; a node may have failed")
        }
        Logger.console.warning("some workers of \(name) did not terminate; their latest checkpoints may be lost")
        return
      }
      try progress.show("Waiting for the \(first) to terminate", for: KubernetesTiming.podPollInterval)
    }
  }

  /// Polls the cluster until the `StartState` of a Job is no longer `waiting`.
  private func awaitStart(of component: Component, waitsUntilScheduled: Bool, _ progress: StepProgress) throws
    -> StartResult
  {
    var previous: (reasonKind: SubmissionObjects.PendingReason.Kind?, podCount: Int) = (nil, 0)
    var lastChange = ContinuousClock.now
    while true {
      let objects = try objects()
      let reason = objects.pendingReason(of: component)
      let current = (reason?.kind, objects.activeCount(of: component))
      if current != previous { lastChange = .now }
      previous = current

      let stallTime = ContinuousClock.now - lastChange
      let state = objects.startState(of: component, unchangedFor: stallTime, waitsUntilScheduled: waitsUntilScheduled)
      guard state == .waiting else { return (state, objects) }
      let detail = reason.flatMap { $0.kind == .temporary ? ": \($0.message)" : nil } ?? ""
      let hasStalled = stallTime >= KubernetesTiming.pendingGracePeriod
      let interval = hasStalled ? KubernetesTiming.pollInterval : KubernetesTiming.podPollInterval
      try progress.show("Waiting for the \(component) to start\(detail)", for: interval)
    }
  }
}
