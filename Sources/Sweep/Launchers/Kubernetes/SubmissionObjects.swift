import Cluster
import Coordination

/// A snapshot of the Kubernetes objects of a submission, which shows whether its Jobs run, have ended or are blocked.
package struct SubmissionObjects {
  /// A Job of a study, by the value of its label `app.kubernetes.io/component`.
  package enum Component: String, CaseIterable, Sendable {
    case coordinator, workers

    /// The file-transfer Job, whose pod gives access to the volume before and after the coordinator runs.
    case transfer
  }

  /// A reason why a pod does not start.
  package struct PendingReason: Equatable {
    /// The cases are in the order of their severity.
    package enum Kind: Comparable, Sendable {
      /// Waiting may help, for example until a node is free.
      case temporary

      /// The namespace's quota has no room for another pod.
      case quota

      /// The user has to change something, such as the name of the image.
      case permanent
    }

    package let kind: Kind
    package let message: String

    /// A suggested change of the options of `heatsweep run`; `nil` if none is known.
    let fix: String?

    init(_ kind: Kind, _ message: String, fix: String? = nil) {
      self.fix = fix
      self.kind = kind
      self.message = message.sanitized(maxLength: 900)
    }
  }

  private let all: [KubernetesObject]

  package init(_ all: [KubernetesObject]) {
    self.all = all
  }

  var volumeClaim: KubernetesObject? { all.first { $0.kind == "PersistentVolumeClaim" && !$0.isTerminating } }

  /// The `Kubectl.user` who has submitted the study; `nil` if all its objects are deleted.
  var owner: String? { annotation(KubernetesManifests.ownerAnnotation) }

  /// The path of the output directory at the submission; `nil` if all objects are deleted.
  var directory: String? { annotation(KubernetesManifests.directoryAnnotation) }

  private func annotation(_ key: String) -> String? {
    all.filter { !$0.isTerminating }.compactMap { $0.metadata.annotations?[key] }.first
  }

  var areWorkersSuspended: Bool { job(.workers)?.spec?.suspend == true }

  /// Whether the quota rejects further workers, regardless of why the existing pods are pending.
  var areWorkersOverQuota: Bool { podCreationFailure(of: .workers)?.kind == .quota }

  func job(_ component: Component) -> KubernetesObject? {
    objects("Job", of: component).first
  }

  func pods(of component: Component) -> [KubernetesObject] {
    objects("Pod", of: component)
  }

  /// Returns the number of pods that are pending or running.
  func activeCount(of component: Component) -> Int {
    pods(of: component).count { $0.isPending || $0.isRunning }
  }

  /// Returns the name of a running pod; `nil` if there is none.
  func runningPod(of component: Component) -> String? {
    pods(of: component).first(where: \.isRunning)?.name
  }

  /// Whether a pod is missing or pending, for a reason that is reported only in events.
  var needsEvents: Bool {
    Component.allCases.contains { lacksPods($0) || pods(of: $0).contains(where: \.isPending) }
  }

  /// Whether no more trials will be trained: the coordinator's Job has ended, or the workers' has failed or is gone.
  package var hasTrainingEnded: Bool {
    hasEnded(.coordinator) || (hasEnded(.workers) && job(.workers)?.condition("Complete") == nil)
  }

  /// Returns whether a Job has completed, has failed, is being deleted or does not exist.
  func hasEnded(_ component: Component) -> Bool {
    guard let job = job(component) else { return true }
    return job.isTerminating || ["Complete", "Failed"].contains { job.condition($0) != nil }
  }

  package func failure(of component: Component) -> String? {
    guard let condition = job(component)?.condition("Failed") else { return nil }
    let reason = pods(of: component).compactMap(\.failure).last ?? condition.message ?? "no reason is known"
    return "the job of the \(component) has failed: \(reason)".sanitized(maxLength: 1000)
  }

  /// Returns the most severe reason why pods of a Job do not start; `nil` if none is known.
  package func pendingReason(of component: Component) -> PendingReason? {
    let reasons = [podCreationFailure(of: component)].compactMap(\.self) + pods(of: component).compactMap(pendingReason)
    return reasons.max { $0.kind < $1.kind }
  }

  /// The pods of the coordinator and the workers by state, for `heatsweep status`; empty once the training has ended.
  package var queue: BatchQueue {
    guard !hasTrainingEnded else { return BatchQueue(.kubernetes, tasks: []) }
    let tasks = entries(of: .coordinator, as: .coordinator) + entries(of: .workers, as: .workers)
    var queue = BatchQueue(.kubernetes, tasks: tasks)
    let hasCoordinator = pods(of: .coordinator).contains { $0.isRunning || ($0.hasSucceeded && !$0.isTerminating) }
    queue.canTrain = hasCoordinator && !areWorkersSuspended && blockedJob == nil
    return queue
  }

  /// The Job of the coordinator or else of the workers, if it has no running pod for a known reason.
  var blockedJob: (component: Component, reason: PendingReason)? {
    let idle = [Component.coordinator, .workers].filter { runningPod(of: $0) == nil }
    return idle.compactMap { component in pendingReason(of: component).map { (component, $0) } }.first
  }

  private func entries(of component: Component, as role: BatchQueue.Role) -> [BatchQueue.Entry] {
    guard let job = job(component) else { return [] }
    // Pods that SIGTERM has stopped are omitted: they count as failed, but have no `failure` and were replaced.
    let podEntries = pods(of: component).filter { !$0.hasFailed || $0.failure != nil }.map { pod in
      BatchQueue.Entry(
        role: role, job: job.name,
        state: pod.isTerminating ? "terminating" : pod.status?.phase?.lowercased() ?? "unknown",
        reason: pod.failure ?? pendingReason(of: pod)?.message, node: role == .coordinator ? pod.spec?.nodeName : nil)
    }
    let state = job.spec?.suspend == true ? "suspended" : "waiting"
    let missing = BatchQueue.Entry(
      role: role, job: job.name, state: state, reason: podCreationFailure(of: component)?.message)
    return podEntries + Array(repeating: missing, count: max(0, (job.spec?.parallelism ?? 1) - podEntries.count))
  }

  private func objects(_ kind: String, of component: Component) -> [KubernetesObject] {
    all.filter { $0.kind == kind && $0.metadata.labels?[KubernetesManifests.componentLabel] == component.rawValue }
  }

  private func lacksPods(_ component: Component) -> Bool {
    guard !hasEnded(component), let job = job(component), job.spec?.suspend != true else { return false }
    return activeCount(of: component) < (job.spec?.parallelism ?? 1)
  }

  /// Returns the last event of an object that reports a problem. `FailedBinding` is one, although it is no warning.
  /// `FailedScheduling` is read from the pod's condition instead. RFC 3339 timestamps in UTC sort as strings.
  private func lastWarningEvent(of object: KubernetesObject) -> KubernetesObject? {
    all.filter { $0.kind == "Event" && $0.involvedObject?.uid == object.metadata.uid }
      .filter { ($0.type == "Warning" && $0.reason != "FailedScheduling") || $0.reason == "FailedBinding" }
      .max { ($0.lastTimestamp ?? "") < ($1.lastTimestamp ?? "") }
  }

  /// Returns the reason why the API server rejects the pods of a Job.
  private func podCreationFailure(of component: Component) -> PendingReason? {
    // Events are kept for an hour, so one that is older than the last change of the pods is outdated.
    let changes = pods(of: component).compactMap {
      $0.containerState(named: "terminated")?.finishedAt ?? $0.metadata.creationTimestamp
    }
    guard lacksPods(component), let event = job(component).flatMap(lastWarningEvent), event.reason == "FailedCreate",
      (event.lastTimestamp ?? "") >= (changes.max() ?? "")
    else { return nil }
    // The name of the pod differs in each attempt.
    let text = (event.message ?? "").replacing(/^.*Error creating: (pods "[^"]*" is forbidden: )?/, with: "")
    guard text.hasPrefix("exceeded quota") else {
      return PendingReason(.permanent, text, fix: "change the pod spec with --patch")
    }
    return PendingReason(.quota, text, fix: "free some of the quota, or ask for less with --patch")
  }

  private func pendingReason(of pod: KubernetesObject) -> PendingReason? {
    guard pod.isPending else { return nil }
    // This matches reasons such as ErrImagePull, ImagePullBackOff and CreateContainerConfigError.
    if let waiting = pod.containerState(named: "waiting"), let reason = waiting.reason, reason.contains(/Err|Image/) {
      let fix = reason.contains("Image") ? "check --image, or add `imagePullSecrets` with --patch" : nil
      return PendingReason(.permanent, waiting.message ?? reason, fix: fix)
    }
    if let claim = volumeClaim, claim.isPending, let event = lastWarningEvent(of: claim), let message = event.message {
      let lacksStorageClass = event.reason == "FailedBinding" || message.contains(/storageclass.* not found/)
      guard lacksStorageClass else { return PendingReason(.temporary, "no volume: \(message)") }
      return PendingReason(.permanent, "no volume: \(message)", fix: "set `storageClassName` with --patch")
    }
    let message = pod.condition("PodScheduled", is: "False")?.message ?? lastWarningEvent(of: pod)?.message
    // The scheduler's details about preemption are removed.
    return message.map { PendingReason(.temporary, $0.replacing(/\.? (no new claims|preemption:).*/, with: "")) }
  }
}
