import Coordination
import Foundation
import TrialResults

/// Keeps `curves.csv` of a running study up to date with the epochs that its trials finish.
struct CurveWriter {
  let run: StudyRun
  var records: [Int: TrialRecord] = [:]

  /// The trials that have changed since the file was written, by number.
  var changed: [Int: StoredTrial] = [:]

  var throttle = Throttle()

  mutating func update(_ changes: [StoredTrial], isLastCall: Bool) {
    for trial in changes where trial.result != nil || !trial.epochs.isEmpty {
      changed[trial.number] = trial
    }
    guard !changed.isEmpty, isLastCall || throttle.isReady else { return }
    let start = ContinuousClock.now
    for (number, stored) in changed {
      records[number] = try? TrialRecord(run.trial(stored), stored, in: run.study)
    }
    changed = [:]
    // The next epoch tries again, and the coordinator reports a disk that fails.
    try? ResultsTable.writeCurves(
      of: run.study.withoutFormerWinners(records.values.sortedByNumber()), to: run.directory)
    throttle.recordWork(lasting: .now - start)
  }
}
