import Coordination
import Foundation

/// Writes the report of a running study whenever all arms have finished another replicate (seed).
package struct InterimReportWriter {
  /// The approximate time that a report takes per finished trial.
  private static let timePerTrial = Duration.milliseconds(2)

  private let run: StudyRun
  private let notify: (String) -> Void

  /// The replicate and the latest state of each trial, by trial number.
  private var trials: [(replicate: Int, state: TrialState)]

  private var throttle = Throttle()
  private var reportedReplicates = 0
  private var hasShownPath = false

  /// Returns the observer that writes the interim reports and the learning curves of a run.
  package static func observer(of run: StudyRun) -> ThreadedStudyObserver {
    ThreadedStudyObserver(directory: run.directory) { status, notify in
      var writer = Self(run: run, notify: notify, trials: run.trials.map { ($0.replicate, .pending) })
      // On resume, the writer starts throttled, since the final report may be due at once.
      writer.throttle.recordWork(lasting: timePerTrial * status.trials.finished)
      // Reports write the curves, too. On another thread, they could replace them by older ones.
      var curves = CurveWriter(run: run)
      return { changes, isLastCall in
        curves.update(changes, isLastCall: isLastCall)
        if !isLastCall { writer.update(changes) }
      }
    }
  }

  /// The number of replicates in which all trials have ended, and at least one has succeeded.
  private var finishedReplicates: Int {
    let unfinished = Set(trials.filter { !$0.state.isFinal }.map(\.replicate))
    let withResults = Set(trials.filter { $0.state == .done }.map(\.replicate))
    return withResults.subtracting(unfinished).count
  }

  private mutating func update(_ changes: [StoredTrial]) {
    for stored in changes {
      if stored.number < trials.count {
        trials[stored.number].state = stored.state
      } else if let added = try? run.trial(stored) {
        trials.append((added.replicate, stored.state))
      }
    }
    // After the last trial, the coordinator writes the final report.
    let isFinished = trials.allSatisfy(\.state.isFinal)
    guard !isFinished, finishedReplicates > reportedReplicates, throttle.isReady else { return }
    reportedReplicates = finishedReplicates
    let duration = ContinuousClock().measure { writeReport() }
    throttle.recordWork(lasting: duration)
  }

  private mutating func writeReport() {
    do {
      let file = try StudyDirectory(run.directory).writeReport().file
      if !hasShownPath { notify("interim report, updated after each replicate: \(file.path)") }
      hasShownPath = true
    } catch {
      notify("warning: no report after this replicate: \(error)")
    }
  }
}
