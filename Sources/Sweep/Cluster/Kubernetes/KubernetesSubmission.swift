import Coordination
import Documents
import Files
import Foundation
import Logging

/// The objects of one launch of a study on a cluster: finds them, waits for them, and deletes them.
package struct KubernetesSubmission: Codable, Equatable {
  typealias Component = KubernetesObjects.Component

  /// Receives a line about the current step. Its errors stop the step.
  typealias Progress = (String) throws -> Void

  /// The time for which an obstacle has to last before it counts. A registry may fail once, and a quota takes a moment
  /// to notice that a pod has gone.
  private static let patience = Duration.seconds(15)

  /// A little more than the grace period of the pods.
  private static let maxTerminationTime = Duration.seconds(150)

  let kubectl: Kubectl

  /// See `KubernetesManifests.name`.
  let name: String

  private var selector: String { "--selector=\(KubernetesManifests.instanceLabel)=\(name)" }

  private func job(_ component: Component) -> String {
    "job/\(name)-\(component)"
  }

  func objects() throws -> KubernetesObjects {
    let own = try list(["jobs,pods,persistentvolumeclaims", selector])
    let objects = KubernetesObjects(own)
    guard objects.needsEvents else { return objects }
    // A claim without a storage class is not worth a warning to Kubernetes.
    let filters = ["type=Warning"] + (objects.claim?.isPending == true ? ["reason=FailedBinding"] : [])
    return KubernetesObjects(try own + filters.flatMap { try list(["events", "--field-selector=\($0)"]) })
  }

  /// Returns the name of the coordinator's pod; `nil` unless it is running.
  func coordinatorPod() throws -> String? {
    let pods = try list(["pods", "\(selector),\(KubernetesManifests.componentLabel)=\(Component.coordinator)"])
    return KubernetesObjects(pods).runningPod(of: .coordinator)
  }

  private func list(_ arguments: [String]) throws -> [KubernetesObject] {
    try KubernetesObject.list(json: kubectl.run(["get", "--output=json"] + arguments))
  }

  private func patch(_ component: Component, _ json: String) throws {
    try kubectl.run(["patch", job(component), "--type=merge", "--patch=\(json)"])
  }

  /// Makes each Job the owner of the other. Kubernetes deletes a Job soon after it has ended, and then deletes what it
  /// owns. So no pod outlives the study, although no pod has any right and the user's machine may be off.
  private func tieJobs() throws {
    let objects = try objects()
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
      if obstacle?.kind == .quota, objects.activeCount(of: .workers) > 0, unchangedTime >= .seconds(3) {
        allowedCount = objects.activeCount(of: .workers)
        return true
      }
      let areCreated = objects.pods(of: .workers).count >= count && obstacle?.kind != .quota
      let hasStarted = objects.pods(of: .workers).contains { $0.isRunning || $0.failure != nil }
      let isSettled = hasStarted || obstacle?.kind == .temporary
      return objects.hasEnded || (areCreated && isSettled)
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

  /// Calls `body` with the name of a pod that has the volume. The coordinator must not be running.
  func withTransferPod(progress: Progress, _ body: (String) throws -> Void) throws {
    let annotation = try objects().claim?.metadata.annotations?[KubernetesManifests.transferAnnotation]
    guard let manifest = annotation.flatMap(KubernetesManifests.transferJob) else {
      throw HeatsweepError("\(kubectl): the volume \(name)-volume has no Job for transfers")
    }
    try kubectl.create([manifest])
    let result = Result {
      let objects = try wait(for: .transfer, progress) { objects, _ in
        objects.hasEnded(.transfer) || objects.runningPod(of: .transfer) != nil
      }
      guard let pod = objects.runningPod(of: .transfer) else {
        throw HeatsweepError(objects.failure(of: .transfer) ?? "the job of the transfer was deleted")
      }
      try body(pod)
    }
    let deletion = Result { try deleteJobs { try? progress($0) } }
    try result.get()
    try deletion.get()
  }

  /// Returns when no pod uses the volume.
  func deleteJobs(progress: Progress) throws {
    try delete(Component.allCases.map(job))
    try waitForEnd(of: Component.allCases, progress)
  }

  /// Deletes all objects, including the volume.
  func deleteAll() throws {
    try delete(
      Component.allCases.map(job) + ["service/\(name)-coordinator", "secret/\(name)-keys", "pvc/\(name)-volume"])
  }

  private func delete(_ objects: [String]) throws {
    try kubectl.run(["delete", "--ignore-not-found", "--wait=false"] + objects)
  }

  private func waitForEnd(of components: [Component], _ progress: Progress) throws {
    let start = ContinuousClock.now
    while true {
      let objects = KubernetesObjects(try list(["pods", selector]))
      let remaining = components.filter { component in
        objects.pods(of: component).contains { !["Succeeded", "Failed"].contains($0.status?.phase) }
      }
      guard let first = remaining.first else { return }
      if .now - start > Self.maxTerminationTime {
        // The pods of a failed node are listed until it is removed.
        guard remaining != [.workers] else { return }
        throw HeatsweepError("\(kubectl): the pods of \(name) do not end; a node may have failed")
      }
      try progress("Waiting for the \(first) to end")
      usleep(500_000)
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
      if let obstacle, obstacle.kind != .temporary, unchangedTime >= Self.patience {
        throw HeatsweepError("\(kubectl): a pod of the \(component) cannot start: \(obstacle.reason)")
      }
      let reason = obstacle.flatMap { $0.kind == .temporary ? ": \($0.reason)" : nil }
      try progress("Waiting for the \(component) to start\(reason ?? "")")
      usleep(unchangedTime < Self.patience ? 700_000 : 3_000_000)
    }
  }
}
