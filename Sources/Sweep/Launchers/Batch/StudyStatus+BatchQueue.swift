import Cluster

extension StudyStatus {
  /// Sets `queue`. A stopped or dead study becomes queued if its coordinator is in the queue, or else gets `failure`.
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
  package var isActiveOnKubernetes: Bool { isRunningOrQueued && queue?.system == .kubernetes }
}
