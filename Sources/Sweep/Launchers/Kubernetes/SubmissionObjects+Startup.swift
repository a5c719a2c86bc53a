extension SubmissionObjects {
  /// The progress of the pods of a Job that heatsweep waits for.
  enum StartState: Equatable {
    case waiting
    case startedOrEnded

    /// The pods have not started within `KubernetesTiming.podTimeout`, for no known reason.
    case timedOut

    /// The namespace's quota admits only some of the workers.
    case limitedByQuota(workerCount: Int)

    /// The pods have been unable to start for longer than `KubernetesTiming.pendingGracePeriod`.
    case blocked(PendingReason)
  }

  /// Returns the state of a Job whose number of active pods and kind of `PendingReason` have not changed in `duration`.
  /// - Parameter waitsUntilScheduled: whether to wait without a time limit while the reason is unknown or temporary.
  func startState(of component: Component, unchangedFor duration: Duration, waitsUntilScheduled: Bool) -> StartState {
    let reason = pendingReason(of: component)
    let count = activeCount(of: component)
    // The Job creates its pods one by one, so their count shows the quota only once it is stable.
    let isCountStable = count > 0 && duration >= KubernetesTiming.pollInterval
    if component == .workers, areWorkersOverQuota, isCountStable { return .limitedByQuota(workerCount: count) }
    if hasStartedOrEnded(component) { return .startedOrEnded }
    if waitsUntilScheduled, reason == nil || reason?.kind == .temporary { return .waiting }
    guard let reason else { return duration < KubernetesTiming.podTimeout ? .waiting : .timedOut }
    return duration < KubernetesTiming.pendingGracePeriod ? .waiting : .blocked(reason)
  }

  private func hasStartedOrEnded(_ component: Component) -> Bool {
    switch component {
    case .coordinator: hasTrainingEnded || runningPod(of: .coordinator) != nil
    case .transfer: hasEnded(.transfer) || runningPod(of: .transfer) != nil
    // The workers are suspended if another heatsweep process is stopping the study.
    case .workers: hasTrainingEnded || areWorkersSuspended || areWorkersStartedOrQueued
    }
  }

  /// Whether all pods of the workers exist, and one has started or they only wait for a free node.
  private var areWorkersStartedOrQueued: Bool {
    let pods = pods(of: .workers)
    let reasonKind = pendingReason(of: .workers)?.kind
    let requestedCount = job(.workers)?.spec?.parallelism ?? 1
    guard pods.count >= requestedCount, !areWorkersOverQuota else { return false }
    return reasonKind == .temporary || pods.contains { $0.isRunning || $0.failure != nil }
  }
}
