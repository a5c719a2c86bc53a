import Coordination
import Foundation

/// Writes the report of a running study after each round, that is, whenever all arms have finished another replicate.
package struct InterimReportWriter {
  /// The approximate time that a report takes per finished trial.
  private static let timePerTrial = Duration.milliseconds(2)

  private let directory: URL
  private let notify: (String) -> Void

  /// The replicate and the latest state of each trial, by trial number.
  private var trials: [(replicate: Int, state: TrialState)]

  private var throttle = Throttle()
  private var reportedRounds = 0
  private var hasShownPath = false

  /// Returns the observer that writes the interim reports of a run.
  package static func observer(of run: StudyRun) -> BackgroundObserver {
    BackgroundObserver(directory: run.directory) { status, notify in
      var writer = Self(directory: run.directory, notify: notify, trials: run.trials.map { ($0.replicate, .pending) })
      // The first report of a resumed study waits as if one had just been written: the final one may follow at once.
      writer.throttle.recordWork(lasting: timePerTrial * status.trials.finished)
      return { changes, isLastCall in
        if !isLastCall { writer.update(changes) }
      }
    }
  }

  /// The number of replicates in which all trials have ended, and at least one has succeeded.
  private var finishedRounds: Int {
    let unfinished = Set(trials.filter { !$0.state.isFinal }.map(\.replicate))
    let withResults = Set(trials.filter { $0.state == .done }.map(\.replicate))
    return withResults.subtracting(unfinished).count
  }

  private mutating func update(_ changes: [StoredTrial]) {
    for trial in changes where trials.indices.contains(trial.number) {
      trials[trial.number].state = trial.state
    }
    // After the last trial, the coordinator writes the final report.
    let isFinished = trials.allSatisfy(\.state.isFinal)
    guard !isFinished, finishedRounds > reportedRounds, throttle.isReady else { return }
    reportedRounds = finishedRounds
    let duration = ContinuousClock().measure { writeReport() }
    throttle.recordWork(lasting: duration)
  }

  private mutating func writeReport() {
    do {
      let file = try StudyDirectory(directory).writeReport().file
      if !hasShownPath { notify("interim report, updated after each round: \(file.path)") }
      hasShownPath = true
    } catch {
      notify("warning: no report after this round: \(error)")
    }
  }
}
