extension SubmissionObjects {
  /// The progress of the pods of a Job that a command waits for.
  enum StartState: Equatable {
    case waiting

    /// The pods have started, or there is no reason to wait for them any longer.
    case finished

    /// The namespace's quota admits only some of the workers.
    case limited(workerCount: Int)

    case blocked(Obstacle)
  }

  /// - Parameters:
  ///   - time: the time for which the Job has had the same number of active pods and the same kind of obstacle.
  ///   - timeout: the limit of `time` without any obstacle; `nil` to wait for a node or a volume without a limit.
  func startState(of component: Component, unchangedFor time: Duration, timeout: Duration?) -> StartState {
    let obstacle = obstacle(of: component)
    let count = activeCount(of: component)
    if component == .workers, obstacle?.kind == .quota, count > 0, time >= KubernetesTiming.queryInterval {
      return .limited(workerCount: count)
    }
    if hasStartedOrEnded(component) { return .finished }
    guard let obstacle else { return timeout.map { time >= $0 ? .finished : .waiting } ?? .waiting }
    let isWorthWaiting = obstacle.kind == .temporary && timeout == nil
    return isWorthWaiting || time < KubernetesTiming.obstacleGracePeriod ? .waiting : .blocked(obstacle)
  }

  private func hasStartedOrEnded(_ component: Component) -> Bool {
    switch component {
    case .coordinator: hasEnded || runningPod(of: .coordinator) != nil
    case .transfer: hasEnded(.transfer) || runningPod(of: .transfer) != nil
    // The workers are suspended if another command is stopping the study.
    case .workers: hasEnded || areWorkersSuspended || haveWorkersStarted
    }
  }

  /// Whether all pods of the workers exist, and one has started or they only wait for capacity.
  private var haveWorkersStarted: Bool {
    let pods = pods(of: .workers)
    let obstacle = obstacle(of: .workers)?.kind
    guard pods.count >= job(.workers)?.spec?.parallelism ?? 1, obstacle != .quota else { return false }
    return obstacle == .temporary || pods.contains { $0.isRunning || $0.failure != nil }
  }
}
