import Cluster
import Coordination
import Documents

/// The status as `heatsweep status` prints it.
extension StudyStatus {
  package var lines: [String] {
    var lines = [headline, "  \(trialCounts)"]
    if let subset { lines.append("  subset: \(subset)") }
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
    if isRunning, let error { line += "; \(error)" }
    return line.sanitized(maxLength: 1000)
  }

  /// Lines that explain why the study makes no progress, and what to do about it.
  private var adviceLines: [String] {
    var lines: [String] = []
    if state == .died, error == nil { lines.append("the coordinator died: it was killed, or its machine has failed") }
    if staleSeconds != nil, error == nil {
      lines.append("the coordinator no longer saves its status; check that its disk has space, and its machine runs")
    }
    if let error { lines.append("error: \(error)") }
    if state == .died || state == .stopped || error != nil, !isRunning, let resumeCommand {
      lines.append("to resume, run: \(resumeCommand)")
    }
    if mayHaveWorkers, state != .complete {
      lines.append("workers may be left on its hosts, where they wait for ten minutes; 'heatsweep stop' ends them")
    }
    return lines
  }

  private var headline: String {
    var line = "\(study): \(state.rawValue), \(trials.progressText) trials finished"
    if let elapsedSeconds { line += " after \(elapsedSeconds.formattedDuration)" }
    if let trialsPerHour { line += ", \(trialsPerHour.formattedRate) trials/h" }
    if let secondsLeft, !isComplete { line += ", \(secondsLeft.formattedDuration) left" }
    if let staleSeconds { line += " (stale for \(staleSeconds.formattedDuration))" }
    return isRunning ? line : line + trials.failuresText
  }

  private var trialCounts: String {
    var text = "done \(trials.done), "
    if trials.pruned > 0 { text += "pruned \(trials.pruned), " }
    text += "diverged \(trials.diverged), failed \(trials.failed), "
    text += "running \(trials.running), pending \(trials.pending)"
    if trials.retrying > 0 { text += " (\(trials.retrying) retrying)" }
    if trials.cancelled > 0 { text += ", cancelled \(trials.cancelled)" }
    return text
  }

  private var workerLines: [String] {
    let rows = workers.map { worker -> [String] in
      let progress = worker.fraction.map { "\(Int($0 * 100))%" } ?? ""
      let rate = worker.trialsPerHour.map { "\($0.formattedRate)/h" } ?? ""
      var lastSeen = "last seen \(worker.secondsSinceLastSeen.formattedDuration) ago"
      if worker.isSilent { lastSeen += " (silent)" }
      return [
        worker.name, worker.host, worker.gpu ?? "CPU", worker.trial ?? "idle", progress, worker.description ?? "",
        rate, lastSeen,
      ]
    }
    return zip(workers, TextTable(rows, textColumns: .max).lines).flatMap { worker, line in
      ["  \(line)"] + (worker.latestEpoch.map { ["    \($0)"] } ?? [])
    }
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

  /// Nothing is said about the empty queue of a study that has no trials left.
  var queueLines: [String] {
    guard let queue else { return [] }
    guard let advice = queue.advice else { return queue.entries.isEmpty && isComplete ? [] : queue.lines }
    return (queue.isEmpty ? [] : queue.lines) + ["\(queue.system.name): \(advice)"]
  }
}

extension Double {
  /// Trials per hour, with a decimal place for small values.
  fileprivate var formattedRate: String { self < 10 ? "\(rounded(places: 1))" : "\(Int(min(rounded(), 1e9)))" }
}

extension StudyStatus.Host {
  package func line(at time: Double) -> String {
    "\(name): \(state)" + (nextRetry.map { "; retrying in \(max(0, $0 - time).formattedDuration)" } ?? "")
  }
}
