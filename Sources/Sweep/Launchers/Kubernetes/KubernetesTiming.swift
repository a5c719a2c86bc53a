import Foundation

/// The client-side timeouts and polling intervals for Kubernetes.
package enum KubernetesTiming {
  /// A speedup factor for tests with a simulated cluster; otherwise 1. They run the program as a child process, so
  /// they can only set it through the environment. The variable is not a part of heatsweep's interface.
  private static let testSpeedup = max(1, ProcessInfo.processInfo.environment[speedupVariable].flatMap(Int.init) ?? 1)
  private static let speedupVariable = "HEATSWEEP_TEST_SPEEDUP"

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
