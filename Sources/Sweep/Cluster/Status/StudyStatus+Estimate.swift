import Foundation

/// Estimates the remaining time of a study. Arms may differ a lot in their durations, so that a trial is compared with
/// similar ones if possible, and a running trial with its own progress. Setup, whose results further trials reuse,
/// counts only for the workers that are busy with it.
extension StudyStatus {
  /// Trials whose IDs differ only after the last hyphen are replicates, and take about equally long.
  static func group(of trialID: String) -> Substring {
    trialID[..<(trialID.lastIndex(of: "-") ?? trialID.startIndex)]
  }

  /// The estimated rate and remaining time; `nil` without workers, and until a trial has finished or made progress.
  var estimate: (trialsPerSecond: Double, secondsLeft: Double)? {
    var running = Throughput()
    var runningByGroup: [Substring: Throughput] = [:]
    for worker in workers {
      guard let trial = worker.trial, let seconds = worker.pace.secondsPerTrial else { continue }
      running.add(trials: 1, seconds: seconds)
      runningByGroup[Self.group(of: trial), default: Throughput()].add(trials: 1, seconds: seconds)
    }
    guard !workers.isEmpty, let mean = completed.secondsPerTrial ?? running.secondsPerTrial else { return nil }

    func secondsPerTrial(in group: Substring) -> Double {
      groups[group]?.completed.secondsPerTrial ?? runningByGroup[group]?.secondsPerTrial ?? mean
    }

    let runningSeconds = workers.compactMap { worker -> Double? in
      guard let trial = worker.trial else { return nil }
      let seconds = worker.pace.secondsPerTrial ?? secondsPerTrial(in: Self.group(of: trial))
      return (1 - worker.pace.fraction) * seconds + (worker.setup.secondsLeft ?? 0)
    }
    var unstartedCounts = groups.mapValues(\.unfinishedCount)
    for trial in Set(workers.compactMap(\.trial)) {
      let group = Self.group(of: trial)
      unstartedCounts[group] = max(0, unstartedCounts[group, default: 0] - 1)
    }
    let unstartedCount = unstartedCounts.values.reduce(0, +)
    let unstartedSeconds = unstartedCounts.reduce(0) { $0 + Double($1.value) * secondsPerTrial(in: $1.key) }
    // At the end there are fewer trials than workers.
    let activeWorkers = Double(min(workers.count, max(1, unstartedCount + runningSeconds.count)))
    let secondsLeft = max(runningSeconds.reduce(unstartedSeconds, +) / activeWorkers, runningSeconds.max() ?? 0)
    var remainingTrials = Double(unstartedCount)
    for worker in workers where worker.trial != nil {
      remainingTrials += 1 - worker.pace.fraction
    }
    return (secondsLeft > 0 ? remainingTrials / secondsLeft : activeWorkers / mean, secondsLeft)
  }
}

/// The replicates of an arm.
struct TrialGroup: Sendable, Equatable {
  var unfinishedCount = 0
  var completed = Throughput()
}

/// The steps of a running trial whose results further trials reuse; see `ProgressReport.setupFraction`.
package struct TrialSetup: Sendable, Equatable {
  /// The time that these steps have taken so far.
  private(set) var seconds = 0.0

  /// The speed of the current step; `nil` outside of one.
  private var pace: TrialPace?

  private var latestTime = 0.0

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

  /// The estimated duration of the worker's trial; `nil` until the trial has made progress.
  var secondsPerTrial: Double? {
    guard let first, let latest, latest.fraction > first.fraction, latest.time > first.time else { return nil }
    return (latest.time - first.time) / (latest.fraction - first.fraction)
  }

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

extension Double {
  /// Returns the number with at most some decimal places.
  package func rounded(places: Int) -> Double {
    let scale = pow(10, Double(places))
    return (self * scale).rounded() / scale
  }
}
