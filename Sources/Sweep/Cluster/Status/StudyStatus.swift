import Coordination

/// The status of a study. A coordinator updates it with its events, and all displays draw it. Other programs receive it
/// as JSON with snake-case names. Long lists are truncated, and the omitted entries counted.
package struct StudyStatus: JSONRepresentable, Sendable, Equatable {
  /// A trial without a result that has failed at least once.
  package struct Failure: Codable, Sendable, Equatable {
    package var trial: String
    package var isFinal: Bool
    package var attempts: Int
    package var reason: String
  }

  /// A host on which workers are launched.
  package struct Host: Codable, Sendable, Equatable {
    package var name: String

    /// The state of the host, for example `running 4 workers`.
    package var state: String

    package var isRunning: Bool

    /// The next attempt to start its workers, in seconds since 1970.
    package var nextRetry: Double?
  }

  package static let maxWorkers = 1000
  package static let maxFailures = 100

  package var study: String

  /// A description, if only a subset of a study is run.
  package var subset: String?

  package var state = StudyState.running

  /// The error, or the crash of the coordinator, that has ended the study; or the full disk that holds it up.
  package var error: String?

  /// The shell command that resumes the study, if it is known.
  package var resumeCommand: String?

  /// Whether a launch has ended without stopping the workers on all its hosts.
  package var mayHaveWorkers = false

  /// The number of coordinators that were started for this study.
  package var generation: Int

  /// The time of the status, in seconds since 1970.
  package var time: Double

  /// The age of the status; `nil` unless a running coordinator has stopped saving it.
  package var staleSeconds: Double?

  /// The run time of the coordinator, if it is known.
  package var elapsedSeconds: Double?

  /// The current rate; `nil` if the coordinator is not running, and until it can be estimated.
  package var trialsPerHour: Double?

  /// The remaining time; `nil` if the coordinator is not running, and until it can be estimated.
  package var secondsLeft: Double?

  package var trials = TrialCounts()

  /// The workers, in the order in which they joined.
  package var workers: [Worker] = []

  package var omittedWorkers = 0
  package var incidents: IncidentCounts
  package var failures: [Failure] = []
  package var omittedFailures = 0

  /// The hosts; `nil` if the coordinator launches no workers on hosts.
  package var hosts: [Host]?

  /// The study's jobs; `nil` unless it was launched on a batch system. See `BatchStatusCache`.
  package var queue: BatchQueue?

  // MARK: Known only to the coordinator, and not published

  var startTime = 0.0

  var durations = DurationEstimator()

  /// The phrase of `Workload.describeResult(ofTrial:)` for the trial that has finished last.
  package var latestResult: String?

  /// The numbers of unfinished trials, by `DurationEstimator.arm(of:)`.
  var unfinishedCounts: [String: Int] = [:]

  /// The description of the latest finished epoch, by trial number.
  var latestEpochs: [Int: String] = [:]

  /// The trials, without their results.
  var storedTrials: [StoredTrial] = []

  private enum CodingKeys: CodingKey {
    case study, subset, state, error, resumeCommand, mayHaveWorkers, generation, time, elapsedSeconds, trialsPerHour
    case secondsLeft, trials, workers, omittedWorkers, incidents, failures, omittedFailures, hosts, queue, staleSeconds
  }

  package var isRunning: Bool { state == .running }

  /// Whether the study is running, or will be without the user's help.
  package var isRunningOrQueued: Bool { isRunning || state == .queued }

  /// Whether the study has run to its end, so that its report gives a final answer to the study's question.
  package var hasVerdict: Bool { [.complete, .incomplete, .failed].contains(state) && error == nil }

  /// Whether no trial is left to run.
  package var isComplete: Bool { trials.finished == trials.planned }
}
