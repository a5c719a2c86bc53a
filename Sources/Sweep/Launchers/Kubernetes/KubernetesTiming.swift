import Foundation

/// The times for which the user's machine waits for Kubernetes.
package enum KubernetesTiming {
  /// Tests divide all times by this number, since a call that hangs would cost each of them a minute.
  private static let speedup = max(1, Int(ProcessInfo.processInfo.environment["HEATSWEEP_TEST_SPEEDUP"] ?? "") ?? 1)

  /// The time between two queries of a command that follows a study.
  static let queryInterval = Duration.seconds(3) / speedup

  /// The time between two queries of a command that waits for a pod.
  static let shortQueryInterval = Duration.milliseconds(600) / speedup

  /// The time after which a call of `kubectl` counts as hanging.
  static let maxCallTime = Duration.seconds(50) / speedup

  /// The silence after which a copy counts as hanging. A slow volume needs a while to store a large file.
  static let maxSilence = Duration.seconds(90) / speedup

  /// The time for which an obstacle has to last before it counts. A registry may fail once, and a quota takes a moment
  /// to notice that a pod has gone.
  static let patience = Duration.seconds(15) / speedup

  /// The time for a pod to start or end without a known obstacle. It exceeds the grace period of the pods.
  static let maxPodTime = Duration.seconds(150) / speedup

  /// The pauses between the attempts of a step. Together they outlast an outage of two minutes.
  static let retryDelays = [1, 2, 4, 8, 15, 30, 30, 30].map { Duration.seconds($0) / speedup }

  /// Waits, and calls `checkInterruption` often.
  package static func pause(for duration: Duration, _ checkInterruption: () throws -> Void) rethrows {
    let end = ContinuousClock.now + duration
    repeat {
      try checkInterruption()
      usleep(50_000)
    } while .now < end
  }
}
