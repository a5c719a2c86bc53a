extension SubmissionObjects {
  /// The progress of the pods of a Job that a command waits for.
  enum StartState: Equatable {
    case waiting

    /// The pods have started or ended, or have exceeded the time limit for no known reason.
    case doneWaiting

    /// The namespace's quota admits only some of the workers.
    case limitedByQuota(workerCount: Int)

    /// The pods have been unable to start for longer than `KubernetesTiming.pendingGracePeriod`.
    case blocked(PendingReason)
  }

  /// Returns the state of a Job whose number of active pods and kind of `PendingReason` have not changed for `time`.
  /// - Parameter waitsForNode: whether to wait without a time limit while the reason is unknown or temporary.
  func startState(of component: Component, unchangedFor time: Duration, waitsForNode: Bool) -> StartState {
    let reason = pendingReason(of: component)
    let count = activeCount(of: component)
    // The Job creates its pods one by one, so their count shows the quota only once it is stable.
    let isCountStable = count > 0 && time >= KubernetesTiming.pollInterval
    if component == .workers, areWorkersOverQuota, isCountStable { return .limitedByQuota(workerCount: count) }
    if hasStartedOrEnded(component) { return .doneWaiting }
    if waitsForNode, reason == nil || reason?.kind == .temporary { return .waiting }
    guard let reason else { return time < KubernetesTiming.podTimeout ? .waiting : .doneWaiting }
    return time < KubernetesTiming.pendingGracePeriod ? .waiting : .blocked(reason)
  }

  private func hasStartedOrEnded(_ component: Component) -> Bool {
    switch component {
    case .coordinator: hasTrainingEnded || runningPod(of: .coordinator) != nil
    case .transfer: hasEnded(.transfer) || runningPod(of: .transfer) != nil
    // The workers are suspended if another command is stopping the study.
    case .workers: hasTrainingEnded || areWorkersSuspended || areWorkersAdmitted
    }
  }

  /// Whether all pods of the workers exist, and one has started or they only wait for a free node.
  private var areWorkersAdmitted: Bool {
    let pods = pods(of: .workers)
    let reason = pendingReason(of: .workers)?.kind
    let requestedCount = job(.workers)?.spec?.parallelism ?? 1
    guard pods.count >= requestedCount, !areWorkersOverQuota else { return false }
    return reason == .temporary || pods.contains { $0.isRunning || $0.failure != nil }
  }
}
