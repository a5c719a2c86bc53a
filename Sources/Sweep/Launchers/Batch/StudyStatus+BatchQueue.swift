import Cluster

extension StudyStatus {
  /// - Parameter failure: the reason why the jobs have failed, if they have.
  package mutating func add(_ queue: BatchQueue, failure: String?) {
    self.queue = queue
    // In any other state, a coordinator is running or has recorded how the study has ended.
    guard state == .stopped || state == .died else { return }
    if queue.contains(.coordinator) {
      state = .queued
    } else if let failure {
      error = failure
      if state == .stopped { state = .failed }
    }
  }

  /// Whether the study is active on Kubernetes, so that its directory lacks the latest results.
  package var isOnKubernetes: Bool { isRunningOrQueued && queue?.system == .kubernetes }
}
