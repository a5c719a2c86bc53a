import Foundation

/// The timeouts and polling intervals for Kubernetes on the user's machine.
package enum KubernetesTiming {
  /// The divisor of all times: a setting for clusters that respond at once. See cluster/kubernetes/README.md.
  private static let speedup = min(max(Int(speedupSetting) ?? 1, 1), 10)
  private static let speedupSetting = ProcessInfo.processInfo.environment["HEATSWEEP_KUBERNETES_SPEEDUP"] ?? ""

  /// The time between two polls of a command that monitors a study.
  static let pollInterval = Duration.seconds(3) / speedup

  /// The time between two polls of a command that waits for a pod.
  static let podPollInterval = Duration.milliseconds(600) / speedup

  static let kubectlTimeout = Duration.seconds(50) / speedup

  /// The time without data after which a file transfer fails. A slow volume needs a while to store a large file.
  static let idleTimeout = Duration.seconds(90) / speedup

  /// The time for which a `PendingReason` is ignored: an image pull may fail once, and quota usage is updated late.
  static let pendingGracePeriod = Duration.seconds(15) / speedup

  /// The time for a pod to start or end without a known `PendingReason`. It exceeds the pod's termination grace period.
  static let podTimeout = Duration.seconds(150) / speedup

  /// The pauses before the retries of a failed operation. Together they cover an outage of two minutes.
  static let retryDelays = [1, 2, 4, 8, 15, 30, 30, 30].map { Duration.seconds($0) / speedup }

  /// Sleeps for `duration`. Calls `checkInterruption` at the start and every 50 ms, and ends early if that throws.
  package static func pause(for duration: Duration, _ checkInterruption: () throws -> Void) rethrows {
    let end = ContinuousClock.now + duration
    repeat {
      try checkInterruption()
      let remaining = max(.zero, end - .now)
      usleep(UInt32(min(remaining, .milliseconds(50)) / .microseconds(1)))
    } while .now < end
  }
}
