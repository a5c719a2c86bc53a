import Coordination
import Documents
import Files
import Foundation
import Logging
import Terminal

/// The objects of one launch of a study on a cluster: finds them, waits for them, and deletes them.
///
/// Each step starts from what the cluster has, so that it can be repeated after a `KubernetesError`.
package struct KubernetesSubmission: Codable {
  typealias Component = KubernetesObjects.Component

  /// Receives a line about the current step. Its errors stop the step.
  typealias Progress = (String) throws -> Void

  /// The kinds of its objects, except for the Secret.
  static let kinds = "jobs,pods,persistentvolumeclaims,services"

  package var kubectl: Kubectl

  /// See `KubernetesManifests.name`.
  package let name: String

  package static func isName(_ text: String) -> Bool {
    text.wholeMatch(of: /heatsweep-[0-9a-f]{8}/) != nil
  }

  private var selector: String { "--selector=\(KubernetesManifests.instanceLabel)=\(name)" }

  private func job(_ component: Component) -> String {
    "job/\(name)-\(component)"
  }

  func objects() throws -> KubernetesObjects {
    let own = try kubectl.list([Self.kinds, selector])
    let objects = KubernetesObjects(own)
    guard objects.needsEvents else { return objects }
    // A claim without a storage class is not worth a warning to Kubernetes.
    let filters = ["type=Warning"] + (objects.claim?.isPending == true ? ["reason=FailedBinding"] : [])
    return KubernetesObjects(try own + filters.flatMap { try kubectl.list(["events", "--field-selector=\($0)"]) })
  }

  /// Returns the name of the coordinator's pod; `nil` unless it is running.
  func coordinatorPod() throws -> String? {
    let pods = try kubectl.list(["pods", "\(selector),\(KubernetesManifests.componentLabel)=\(Component.coordinator)"])
    return KubernetesObjects(pods).runningPod(of: .coordinator)
  }

  private func patch(_ component: Component, _ json: String) throws {
    try kubectl.run(["patch", job(component), "--type=merge", "--patch=\(json)"])
  }

  /// Makes each Job the owner of the other. Kubernetes deletes a Job soon after it has ended, and then deletes what it
  /// owns. So no pod outlives the study, although no pod has any right and the user's machine may be off.
  private func tieJobs() throws {
    let objects = try objects()
    guard !objects.hasEnded else { return }
    for (component, other) in [(Component.workers, Component.coordinator), (.coordinator, .workers)] {
      guard let owner = objects.job(other), let uid = owner.metadata.uid else { continue }
      let reference = #"{"apiVersion": "batch/v1", "kind": "Job", "name": "\#(owner.name)", "uid": "\#(uid)"}"#
      try patch(component, #"{"metadata": {"ownerReferences": [\#(reference)]}}"#)
    }
  }

  /// Sets the number of workers once the coordinator runs, and waits until they have started or wait for a node.
  ///
  /// There are no more workers than the quota allows. Otherwise, one would take the coordinator's part of the quota
  /// when that is replaced.
  /// - Throws: `HeatsweepError` if a pod cannot start.
  func startWorkers(count: Int, progress: Progress) throws {
    try tieJobs()
    let started = try wait(for: .coordinator, progress) { objects, _ in
      objects.hasEnded || objects.runningPod(of: .coordinator) != nil
    }
    guard !started.hasEnded else { return }
    try patch(.workers, #"{"spec": {"suspend": false, "parallelism": \#(count), "completions": \#(count)}}"#)
    var allowedCount = count
    try wait(for: .workers, progress) { objects, unchangedTime in
      let obstacle = objects.obstacle(of: .workers)
      let isLasting = unchangedTime >= KubernetesTiming.queryInterval
      if obstacle?.kind == .quota, objects.activeCount(of: .workers) > 0, isLasting {
        allowedCount = objects.activeCount(of: .workers)
        return true
      }
      let areCreated = objects.pods(of: .workers).count >= count && obstacle?.kind != .quota
      let hasStarted = objects.pods(of: .workers).contains { $0.isRunning || $0.failure != nil }
      let isSettled = hasStarted || obstacle?.kind == .temporary
      // Another command may be stopping the study.
      return objects.hasEnded || objects.areWorkersSuspended || (areCreated && isSettled)
    }
    guard allowedCount < count else { return }
    try startWorkers(count: allowedCount, progress: progress)
    Logger.console.warning("the quota of \(kubectl) has room for \(allowedCount) of \(count.counted("worker"))")
  }

  /// Ends the workers, which hand their checkpoints to the coordinator.
  func stopWorkers(progress: Progress) throws {
    try patch(.workers, #"{"spec": {"suspend": true}}"#)
    try waitForEnd(of: [.workers], progress)
  }

  /// Returns the name of a pod that has the volume. The coordinator must not be running.
  ///
  /// A pod of an earlier attempt is used, since it may have waited long for its node. If nobody uses it, it exits.
  /// - Parameter waitsForRoom: whether to wait without a limit for a node or a volume.
  func transferPod(waitsForRoom: Bool, progress: Progress) throws -> String {
    let found = try objects()
    let annotation = found.claim?.metadata.annotations?[KubernetesManifests.transferAnnotation]
    guard let manifest = annotation.flatMap(KubernetesManifests.transferJob) else {
      throw HeatsweepError("\(kubectl): the volume \(name)-volume is gone, or has no Job for transfers")
    }
    // A Job whose pods were refused would try again only after a delay.
    if found.hasEnded(.transfer) || (found.obstacle(of: .transfer)?.kind ?? .temporary) != .temporary {
      if found.job(.transfer) != nil { try deleteJobs([.transfer], progress: progress) }
      try kubectl.createIfMissing(manifest)
    }
    let objects = try wait(for: .transfer, progress) { objects, unchangedTime in
      if objects.hasEnded(.transfer) || objects.runningPod(of: .transfer) != nil { return true }
      guard let obstacle = objects.obstacle(of: .transfer) else {
        return !waitsForRoom && unchangedTime >= KubernetesTiming.maxPodTime
      }
      return (!waitsForRoom || obstacle.kind != .temporary) && unchangedTime >= KubernetesTiming.patience
    }
    if let pod = objects.runningPod(of: .transfer) { return pod }
    if let failure = objects.failure(of: .transfer) { throw KubernetesError(failure, isRefusal: true) }
    guard let obstacle = objects.obstacle(of: .transfer) else {
      throw KubernetesError("the pod of the transfer has not started")
    }
    throw KubernetesError(
      "the pod of the transfer cannot start: \(obstacle.reason)", isRefusal: obstacle.kind != .temporary,
      fix: obstacle.fix)
  }

  /// Returns when the pods of these Jobs have ended.
  func deleteJobs(_ components: [Component], progress: Progress) throws {
    try delete(components.map(job))
    try waitForEnd(of: components, progress)
  }

  /// Deletes all objects, including the volume. The Service goes last, so that `list` finds whatever is left.
  func deleteAll() throws {
    try delete(Component.allCases.map(job) + ["pvc/\(name)-volume", "secret/\(name)-keys"])
    try delete(["service/\(name)-coordinator"])
    KubernetesInventory().remove(self)
  }

  /// Deletes all objects if they are the user's, with any results that were not fetched.
  /// - Parameter confirm: throws to keep everything. It gets the path that the output directory had, or `nil` if the
  ///   cluster has nothing of the study.
  package func remove(confirm: (_ directory: String?) throws -> Void) throws {
    let objects = try objects()
    if let owner = objects.owner, case let user = try kubectl.user(), owner != user {
      throw HeatsweepError("\(name): belongs to \(owner.firstLine), and you are \(user); only they can remove it")
    }
    try confirm(objects.directory?.firstLine)
    try deleteAll()
  }

  private func delete(_ objects: [String]) throws {
    try kubectl.run(["delete", "--ignore-not-found", "--wait=false"] + objects)
  }

  private func waitForEnd(of components: [Component], _ progress: Progress) throws {
    let start = ContinuousClock.now
    while true {
      let objects = KubernetesObjects(try kubectl.list(["pods", selector]))
      let remaining = components.filter { component in
        objects.pods(of: component).contains { !["Succeeded", "Failed"].contains($0.status?.phase) }
      }
      guard let first = remaining.first else { return }
      if .now - start > KubernetesTiming.maxPodTime {
        // The pods of a failed node are listed until it is removed.
        guard remaining != [.workers] else { return }
        throw KubernetesError("\(kubectl): the pods of \(name) do not end; a node may have failed")
      }
      try KubernetesTiming.pause(for: KubernetesTiming.shortQueryInterval) {
        try progress("Waiting for the \(first) to end")
      }
    }
  }

  /// - Parameter isDone: also gets the time for which the Job has had the same pods and kind of obstacle.
  /// - Throws: `HeatsweepError` if an obstacle lasts against which waiting does not help.
  @discardableResult private func wait(
    for component: Component, _ progress: Progress, until isDone: (KubernetesObjects, Duration) -> Bool
  ) throws -> KubernetesObjects {
    var last: (obstacle: KubernetesObjects.Obstacle.Kind?, podCount: Int) = (nil, 0)
    var lastChange = ContinuousClock.now
    while true {
      let objects = try objects()
      let obstacle = objects.obstacle(of: component)
      let current = (obstacle?.kind, objects.activeCount(of: component))
      if current != last { lastChange = .now }
      last = current
      let unchangedTime = ContinuousClock.now - lastChange
      if isDone(objects, unchangedTime) { return objects }
      let isLasting = unchangedTime >= KubernetesTiming.patience
      if let obstacle, obstacle.kind != .temporary, isLasting {
        let fix = obstacle.fix.map { "; \($0)" } ?? ""
        throw HeatsweepError("\(kubectl): a pod of the \(component) cannot start: \(obstacle.reason)\(fix)")
      }
      let reason = obstacle.flatMap { $0.kind == .temporary ? ": \($0.reason)" : nil }
      let interval = isLasting ? KubernetesTiming.queryInterval : KubernetesTiming.shortQueryInterval
      try KubernetesTiming.pause(for: interval) { try progress("Waiting for the \(component) to start\(reason ?? "")") }
    }
  }
}
