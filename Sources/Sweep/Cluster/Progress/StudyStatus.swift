import Coordination
import Documents
import Files
import Foundation

/// The status of a study. A coordinator updates it with its events, and all displays draw it. Other programs receive it
/// as JSON with snake-case names. Long lists are truncated, and the omitted entries counted.
package struct StudyStatus: JSONRepresentable, Sendable, Equatable {
  /// The number of trials per state.
  package struct TrialCounts: Codable, Sendable, Equatable {
    package var planned = 0
    package var done = 0
    package var diverged = 0
    package var failed = 0
    package var running = 0

    /// The number of trials that are not assigned, including `retrying`.
    package var pending = 0

    package var retrying = 0

    /// The number of cancelled trials; `nil` if there are none.
    package var cancelled: Int?

    /// The number of pruned trials; `nil` if there are none.
    package var pruned: Int?

    /// The number of trials of other shards, which `planned` does not include; `nil` if there are none.
    package var otherShards: Int?

    /// The number of trials that have a result.
    package var withResults: Int { done + diverged + (pruned ?? 0) }

    package var finished: Int { withResults + failed + (cancelled ?? 0) }

    /// The finished and the planned trials, such as `3/16`. Cancelled trials do not count.
    package var fraction: String { "\(withResults + failed)/\(planned)" }

    /// The trials without a result, such as `, 1 failed, 13 cancelled`; empty if there are neither.
    package var losses: String {
      [(failed, "failed"), (cancelled ?? 0, "cancelled")].filter { $0.0 > 0 }.map { ", \($0.0) \($0.1)" }.joined()
    }

    /// All counts as a phrase, such as `3/16 trials finished, 13 cancelled`.
    package var summary: String { "\(fraction) trials finished\(losses)" }

    mutating func adjustCount(of state: TrialState, kind: ResultKind, by change: Int) {
      switch state {
      case .pending: pending += change
      case .backoff:
        pending += change
        retrying += change
      case .leased, .running: running += change
      case .done:
        switch kind {
        case .done: done += change
        case .diverged: diverged += change
        case .pruned: pruned = (pruned ?? 0) + change
        }
      case .failed: failed += change
      case .cancelled: cancelled = (cancelled ?? 0) + change
      case .otherShard:
        otherShards = (otherShards ?? 0) + change
        planned -= change
      }
    }
  }

  package struct Worker: Codable, Sendable, Equatable {
    package var name: String
    package var host: String
    package var pid: Int
    package var threads: Int
    package var gpu: String?

    /// The ID of the worker's trial; `nil` if the worker is waiting for a trial.
    package var trial: String?

    /// The completed fraction of the trial, from 0 to 1; `nil` before the first report.
    package var fraction: Double?

    package var description: String?

    /// The number of trials that the worker has finished since it registered or the coordinator started.
    package var finished = 0

    package var trialsPerHour: Double?

    /// The duration of the worker's silence, which is 0 while heartbeats arrive on time.
    package var secondsSinceLastSeen = 0.0

    /// Whether the worker was silent for too long to get a new trial.
    package var isSilent = false

    /// Tells the processes of a worker apart, which have the same name. A secret, so it is not published.
    var identity: PeerIdentity?

    /// The time at which the worker was last seen, in seconds since 1970. It is valid only while the worker is silent.
    var lastSeen = 0.0

    /// The time at which the current trial was assigned, and its progress at that time: more than 0 if it resumed from
    /// a checkpoint.
    var assignedAt = 0.0

    var startFraction = 0.0
    var completed = Throughput()
    var pace = TrialPace()
    var setup = TrialSetup()

    private enum CodingKeys: CodingKey {
      case name, host, pid, threads, gpu, trial, fraction, description, finished, trialsPerHour, secondsSinceLastSeen
      case isSilent
    }

    package init(name: String, host: String, pid: Int, threads: Int, gpu: String? = nil) {
      self.name = name
      self.host = host
      self.pid = pid
      self.threads = threads
      self.gpu = gpu
    }
  }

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

    package func line(at time: Double) -> String {
      "\(name): \(state)" + (nextRetry.map { "; retrying in \(max(0, $0 - time).formattedDuration)" } ?? "")
    }
  }

  package static let maxWorkers = 1000
  package static let maxFailures = 100

  package var study: String

  /// A description, if only a subset of a study is run.
  package var subset: String?

  package var state = StudyState.running {
    didSet { isRunning = state == .running }
  }

  package private(set) var isRunning = true

  /// The error, or the crash of the coordinator, that has ended the study.
  package var error: String?

  /// The shell command that resumes the study, if it is known.
  package var resumeCommand: String?

  /// Whether a launch has ended without stopping the workers on all its hosts.
  package var mayHaveWorkers = false

  /// The number of coordinators that were started for this study.
  package var generation: Int

  /// The time of the status, in seconds since 1970.
  package var time: Double

  /// The run time of the coordinator, if it is known.
  package var elapsedSeconds: Double?

  /// The current rate; `nil` if the coordinator is not running, and until it can be estimated.
  package var trialsPerHour: Double?

  /// The remaining time; `nil` if `trialsPerHour` is.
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

  /// The study's jobs; `nil` unless it was launched on a batch system. See `BatchWatch`.
  package var queue: BatchQueue?

  /// The time at which the coordinator started.
  var startTime = 0.0

  var completed = Throughput()

  /// The phrase of `CoordinatorOptions.describeResult` for the trial that has finished last.
  var latestResult: String?

  /// The groups of trials, by `StudyStatus.group(of:)`.
  var groups: [Substring: TrialGroup] = [:]

  /// The trials, without their results.
  var storedTrials: [StoredTrial] = []

  private enum CodingKeys: CodingKey {
    case study, subset, isRunning, generation, time, elapsedSeconds, trialsPerHour, secondsLeft, trials, workers
    case omittedWorkers, incidents, failures, omittedFailures, hosts, state, error, resumeCommand
    case mayHaveWorkers
    case queue
  }

  /// Whether the study is running, or will be without the user's help.
  package var isUnderway: Bool { isRunning || state == .queued }

  /// Whether no trial is left to run.
  package var isComplete: Bool { trials.finished == trials.planned }
}

/// The numbers of incidents in a study, summed over all restarts of the coordinator.
package struct IncidentCounts: Codable, Sendable, Equatable {
  package var workersLost = 0
  package var trialsRequeued = 0
  package var failuresRetried = 0
  package var trialsFailed = 0
  package var duplicateResults = 0
  package var resultMismatches = 0

  package init() {}

  package subscript(incident: Incident) -> Int {
    get { self[keyPath: Self.path(incident)] }
    set { self[keyPath: Self.path(incident)] = newValue }
  }

  private static func path(_ incident: Incident) -> WritableKeyPath<IncidentCounts, Int> {
    switch incident {
    case .workerLost: \.workersLost
    case .trialRequeued: \.trialsRequeued
    case .failureRetried: \.failuresRetried
    case .trialFailed: \.trialsFailed
    case .duplicateResult: \.duplicateResults
    case .resultMismatch: \.resultMismatches
    }
  }
}

extension StudyStatus {
  package var lines: [String] {
    var lines = [headline, "  \(trialCounts)"]
    if let subset { lines.append("  subset: \(subset)") }
    if let count = trials.otherShards { lines.append("  in other shards: \(count.counted("trial"))") }
    lines += adviceLines
    lines += queueLines
    if isRunning {
      lines.append("workers: \(workers.isEmpty ? "none" : "\(workers.count + omittedWorkers)")")
      lines += workerLines
      if omittedWorkers > 0 { lines.append("  ... and \(omittedWorkers) more") }
    }
    for host in hosts ?? [] {
      if !host.isRunning {
        lines.append(host.line(at: time))
      } else if omittedWorkers == 0, !workers.contains(where: { $0.name.hasPrefix("\(host.name)-") }) {
        lines.append("\(host.line(at: time)), not connected to the coordinator")
      }
    }
    if let incidentLine { lines += ["incidents: \(incidentLine)"] }
    for failure in failures {
      let state = failure.isFinal ? "failed" : "retrying"
      lines.append("\(failure.trial): \(state) after \(failure.attempts.counted("attempt")): \(failure.reason)")
    }
    if omittedFailures > 0 { lines.append("... and \(omittedFailures) more failures") }
    if incidents.resultMismatches > 0 {
      lines.append("WARNING: \(incidents.resultMismatches.counted("result")) differed from the accepted one")
    }
    // Names and reasons may come from the network.
    return lines.map { $0.sanitized(maxLength: 1000) }
  }

  package var summaryLine: String {
    var line = "\(headline): \(trialCounts)"
    if isRunning { line += "; \((workers.count + omittedWorkers).counted("worker"))" }
    return line.sanitized(maxLength: 1000)
  }

  /// Lines that explain why the study is not running, and what to do about it.
  private var adviceLines: [String] {
    var lines: [String] = []
    if state == .died, error == nil { lines.append("the coordinator died: it was killed, or its machine has failed") }
    if let error { lines.append("error: \(error)") }
    if state == .died || state == .stopped || error != nil, let resumeCommand {
      lines.append("to resume, run: \(resumeCommand)")
    }
    if mayHaveWorkers, state != .complete {
      lines.append("workers may be left on its hosts, where they wait for ten minutes; 'heatsweep stop' ends them")
    }
    return lines
  }

  private var headline: String {
    var line = "\(study): \(state.rawValue), \(trials.fraction) trials finished"
    if let elapsedSeconds { line += " after \(elapsedSeconds.formattedDuration)" }
    if let trialsPerHour { line += ", \(trialsPerHour.formattedRate) trials/h" }
    if let secondsLeft, !isComplete { line += ", \(secondsLeft.formattedDuration) left" }
    return isRunning ? line : line + trials.losses
  }

  private var trialCounts: String {
    var text = "done \(trials.done), "
    if let pruned = trials.pruned { text += "pruned \(pruned), " }
    text += "diverged \(trials.diverged), failed \(trials.failed), "
    text += "running \(trials.running), pending \(trials.pending)"
    if trials.retrying > 0 { text += " (\(trials.retrying) retrying)" }
    if let cancelled = trials.cancelled { text += ", cancelled \(cancelled)" }
    return text
  }

  private var workerLines: [String] {
    let rows = workers.map { worker -> [String] in
      let progress = worker.fraction.map { "\(Int($0 * 100))%" } ?? ""
      let rate = worker.trialsPerHour.map { "\($0.formattedRate)/h" } ?? ""
      var lastSeen = "last seen \(worker.secondsSinceLastSeen.formattedDuration) ago"
      if worker.isSilent { lastSeen += " (silent)" }
      return [
        worker.name, worker.host, worker.gpu ?? "CPU", worker.trial ?? "waiting", progress, worker.description ?? "",
        rate, lastSeen,
      ]
    }
    return TextTable(rows, textColumns: .max).lines.map { "  \($0)" }
  }

  /// Incidents except failed trials and different results, which have their own lines; `nil` if there were none.
  private var incidentLine: String? {
    let counts = [
      (count: incidents.workersLost, noun: "worker", suffix: " lost"),
      (count: incidents.trialsRequeued, noun: "trial", suffix: " requeued"),
      (count: incidents.failuresRetried, noun: "failure", suffix: " retried"),
      (count: incidents.duplicateResults, noun: "duplicate result", suffix: ""),
    ]
    let parts = counts.filter { $0.count > 0 }.map { $0.count.counted($0.noun) + $0.suffix }
    return parts.isEmpty ? nil : parts.joined(separator: ", ")
  }
}

extension Double {
  package func rounded(places: Int) -> Double {
    let scale = pow(10, Double(places))
    return (self * scale).rounded() / scale
  }

  /// Trials per hour, with a decimal place for small values.
  fileprivate var formattedRate: String { self < 10 ? "\(rounded(places: 1))" : "\(Int(min(rounded(), 1e9)))" }
}

/// A value that is published as a JSON object, with snake-case names and sorted keys. Infinity and NaN are encoded as
/// strings.
package protocol JSONEncodable: Encodable {}

/// A `JSONEncodable` value that can be read again.
package protocol JSONRepresentable: JSONEncodable, Decodable {}

extension Array: JSONEncodable where Element: JSONEncodable {}

extension Array: JSONRepresentable where Element: JSONRepresentable {}

extension JSONEncodable {
  package func json(isPretty: Bool = false) throws -> Data {
    let encoder: JSONEncoder = isPretty ? .pretty : .stable
    encoder.keyEncodingStrategy = .convertToSnakeCase
    encoder.nonConformingFloatEncodingStrategy = .convertToString(
      positiveInfinity: "inf", negativeInfinity: "-inf", nan: "nan")
    return try encoder.encode(self)
  }
}

extension JSONRepresentable {
  /// Throws `DecodingError`, for example for the output of another version.
  package init(json: Data) throws {
    let decoder = JSONDecoder()
    decoder.keyDecodingStrategy = .convertFromSnakeCase
    decoder.nonConformingFloatDecodingStrategy = .convertFromString(
      positiveInfinity: "inf", negativeInfinity: "-inf", nan: "nan")
    self = try decoder.decode(Self.self, from: json)
  }
}
