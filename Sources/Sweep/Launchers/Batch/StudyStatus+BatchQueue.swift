import Cluster

extension StudyStatus {
  /// Stores the study's jobs, and revises the state by them and by the reason why they have failed, if they have.
  package mutating func update(from queue: BatchQueue, failure: String?) {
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
