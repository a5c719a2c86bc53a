import Cluster
import Coordination
import Foundation
import Studies
import Synchronization

/// Writes the report after each round of a running study: whenever another replicate of all arms is finished.
package final class InterimReportWriter: StudyObserver, Sendable {
  /// Reports take at most a tenth of the time of one core, since training needs the cores.
  private static let pauseFactor = 9

  /// About the time that a report takes per result.
  private static let timePerResult = Duration.milliseconds(2)

  private let directory: URL

  /// The replicate of each trial, by trial number.
  private let replicates: [Int]

  private let watcher = Mutex<StudyWatcher?>(nil)
  private let notices = Mutex<[String]>([])

  package init(_ run: StudyRun) {
    directory = run.directory
    replicates = run.trials.map(\.replicate)
  }

  package func handle(_ event: Event, status: StudyStatus) {
    switch event {
    case .began:
      // A resumed study begins with the pause, or a few added trials would wait for two reports of all results.
      let pause = Self.timePerResult * status.trials.finished * Self.pauseFactor
      watcher.withLock { $0 = StudyWatcher(directory) { self.makeChangeHandler(after: pause) } }
    // Waits for a report that is being written, which must not replace the final one.
    case .ended: watcher.withLock(\.self)?.finish(within: 1e6)
    default: break
    }
  }

  package func dequeueNotices() -> [String] {
    notices.withLock { notices in
      defer { notices = [] }
      return notices
    }
  }

  private func makeChangeHandler(after pause: Duration) -> StudyWatcher.ChangeHandler {
    var states = [TrialState](repeating: .pending, count: replicates.count)
    var reportedRounds = 0
    var nextStart = ContinuousClock.now + pause
    return { [self] changes, deadline in
      for trial in changes where states.indices.contains(trial.number) {
        states[trial.number] = trial.state
      }
      let rounds = finishedRounds(states)
      let start = ContinuousClock.now
      guard deadline == nil, rounds > reportedRounds, start >= nextStart, !states.allSatisfy(\.isFinal) else { return }
      write(isFirst: reportedRounds == 0)
      reportedRounds = rounds
      nextStart = .now + (.now - start) * Self.pauseFactor
    }
  }

  private func finishedRounds(_ states: [TrialState]) -> Int {
    let trials = zip(replicates, states).map { (replicate: $0, state: $1) }
    let unfinished = Set(trials.filter { !$0.state.isFinal }.map(\.replicate))
    let withResults = Set(trials.filter { $0.state == .done }.map(\.replicate))
    return withResults.subtracting(unfinished).count
  }

  private func write(isFirst: Bool) {
    do {
      let file = try StudyDirectory(directory).writeReport().file
      if isFirst { notices.withLock { $0.append("first figures, updated after each round: \(file.path)") } }
    } catch {
      notices.withLock { $0.append("warning: no report after this round: \(error)") }
    }
  }
}
