/// The speed of a running trial, from its progress reports.
struct TrialPace: Sendable, Equatable {
  private struct Report: Equatable {
    var fraction: Double
    var time: Double
  }

  /// The last report before the fraction began to rise: reading images does not predict the training speed.
  private var first: Report?

  private var latest: Report?

  var fraction: Double { latest?.fraction ?? 0 }

  /// The fraction at which the measurement began; `nil` while it is 0.
  var firstFraction: Double? { first.flatMap { $0.fraction > 0 ? $0.fraction : nil } }

  /// The progress and the time that it took; `nil` until the trial has made progress.
  var measured: (fraction: Double, seconds: Double)? {
    guard let first, let latest, latest.fraction > first.fraction, latest.time > first.time else { return nil }
    return (latest.fraction - first.fraction, latest.time - first.time)
  }

  var secondsPerTrial: Double? { measured.map { $0.seconds / $0.fraction } }

  /// - Parameter isResumed: whether the trial may have a checkpoint, so that its fraction jumps when training begins.
  mutating func record(_ fraction: Double, at time: Double, isResumed: Bool) {
    latest = Report(fraction: fraction, time: time)
    if let first {
      let isJumpToCheckpoint = isResumed && first.fraction == 0
      if fraction > first.fraction, !isJumpToCheckpoint { return }
    }
    first = latest
  }
}

/// The steps of a running trial whose results further trials reuse; see `ProgressReport.setupFraction`.
package struct TrialSetup: Sendable, Equatable {
  /// The time that these steps have taken so far.
  private(set) var seconds = 0.0

  /// The speed of the current step; `nil` outside of one.
  private var pace: TrialPace?

  private var latestTime = 0.0

  package init() {}

  /// The completed fraction of the current step; `nil` outside of one.
  package var fraction: Double? { pace?.fraction }

  /// The remaining time of the current step; `nil` outside of one, and until it has made progress.
  package var secondsLeft: Double? { pace.flatMap { pace in pace.secondsPerTrial.map { (1 - pace.fraction) * $0 } } }

  mutating func record(_ newFraction: Double?, at time: Double) {
    guard let newFraction else {
      pace = nil
      return
    }
    if fraction != nil { seconds += time - latestTime }
    latestTime = time
    // A lower fraction belongs to the next step.
    if newFraction < fraction ?? .infinity { pace = TrialPace() }
    pace?.record(newFraction, at: time, isResumed: false)
  }
}
