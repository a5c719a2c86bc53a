import Foundation

/// The timeouts and polling intervals for Kubernetes on the user's machine.
package enum KubernetesTiming {
  /// A time scale for tests with a simulated cluster; otherwise 1. Those tests run the program as a child process, so
  /// they can only set it through the environment. The variable is not a part of heatsweep's interface.
  private static let testSpeedup: Int = {
    guard let text = ProcessInfo.processInfo.environment["HEATSWEEP_TEST_SPEEDUP"] else { return 1 }
    guard let factor = Int(text), factor > 0 else { fatalError("HEATSWEEP_TEST_SPEEDUP must be a positive integer") }
    return factor
  }()

  /// The time between two polls of a command that monitors a study.
  static let pollInterval = Duration.seconds(3) / testSpeedup

  /// The time between two polls of a command that waits for a pod.
  static let podPollInterval = Duration.milliseconds(600) / testSpeedup

  static let kubectlTimeout = Duration.seconds(50) / testSpeedup

  /// The time without data after which a file transfer fails. A slow volume needs a while to store a large file.
  static let idleTimeout = Duration.seconds(90) / testSpeedup

  /// The time for which a `PendingReason` is ignored: an image pull may fail once, and quota usage is updated late.
  static let pendingGracePeriod = Duration.seconds(15) / testSpeedup

  /// The time for a pod to start or terminate without a known `PendingReason`. Tests do not scale it, since it must
  /// exceed the termination grace period, which the cluster enforces.
  static let podTimeout = Duration.seconds(KubernetesManifests.terminationGraceSeconds + 30)

  /// The delays before the retries of a failed operation. Together they cover an outage of two minutes.
  static let retryDelays = [1, 2, 4, 8, 15, 30, 30, 30].map { Duration.seconds($0) / testSpeedup }
}

/// Sleeps for `duration`. Calls `checkCancellation` at the start and every 50 ms, and ends early if that throws.
package func interruptibleSleep(for duration: Duration, _ checkCancellation: () throws -> Void) rethrows {
  let end = ContinuousClock.now + duration
  repeat {
    try checkCancellation()
    let remaining = max(.zero, end - .now)
    Thread.sleep(forTimeInterval: min(remaining, .milliseconds(50)) / .seconds(1))
  } while .now < end
}
