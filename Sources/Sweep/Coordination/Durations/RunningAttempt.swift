/// What the events of a study show of an attempt that a worker is running. Times are in seconds.
package struct RunningAttempt: Sendable, Equatable {
  let id: Event.Attempt
  let arm: String
  let host: String
  let startTime: Double

  /// Whether the attempt may have begun at a checkpoint.
  let isResumed: Bool

  package private(set) var setup = TrialSetup()
  private(set) var pace = TrialPace()

  /// The time at which the progress last reached another percent; `nil` until then.
  private(set) var advanceTime: Double?

  /// The latest time at which the attempt waited for the coordinator.
  var waitTime = -Double.infinity

  /// The value of `seconds(at:)` when the latest checkpoint was stored.
  var checkpointSeconds = 0.0

  init(_ attempt: Event.Attempt, on worker: Event.Worker, at time: Double, isResumed: Bool) {
    id = attempt
    arm = DurationEstimator.arm(of: attempt.trialID)
    host = worker.speedClass
    startTime = time
    self.isResumed = isResumed
  }

  /// The fraction of the trial that was done before. It is 1 while it is unknown.
  var startFraction: Double { isResumed ? pace.firstFraction ?? 1 : 0 }

  var sample: DurationModel.Sample? {
    pace.measured.map { DurationModel.Sample(arm: arm, host: host, trials: $0.fraction, seconds: $0.seconds) }
  }

  mutating func record(_ fraction: Double, setupFraction: Double?, at time: Double) {
    if Int(100 * fraction) > Int(100 * pace.fraction) { advanceTime = time }
    setup.record(setupFraction, at: time)
    pace.record(fraction, at: seconds(at: time), isResumed: isResumed)
  }

  /// The time since the start, without setup.
  func seconds(at time: Double) -> Double {
    time - startTime - setup.seconds
  }

  /// The remaining time, with the current step of the setup.
  func secondsLeft(by model: DurationModel, at time: Double) -> Double {
    secondsLeftAfterSetup(by: model, at: time) + (setup.secondsLeft ?? 0)
  }

  /// The pace alone would miss an evaluation that is longer than its fraction.
  private func secondsLeftAfterSetup(by model: DurationModel, at time: Double) -> Double {
    let usual = model.seconds(of: arm, on: host)
    guard let secondsPerTrial = pace.secondsPerTrial else { return (1 - pace.fraction) * usual }
    return max((1 - pace.fraction) * secondsPerTrial, (1 - startFraction) * usual - seconds(at: time))
  }

  /// The time that a backup would need, which repeats the work since the latest checkpoint.
  func secondsOfBackup(on otherHost: String, by model: DurationModel, at time: Double) -> Double {
    let total = seconds(at: time) + secondsLeftAfterSetup(by: model, at: time)
    let repeated = total > 0 ? 1 - checkpointSeconds / total : 1
    return (startFraction < 1 ? 1 - startFraction : 1) * repeated * model.seconds(of: arm, on: otherHost)
  }
}

extension Event.Worker {
  /// A text that is equal for workers that should be equally fast: those of a host with the same device and threads.
  var speedClass: String { "\(host) \(threads) \(gpu ?? "")" }
}
