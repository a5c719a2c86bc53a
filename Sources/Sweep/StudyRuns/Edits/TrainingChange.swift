import Cluster
import Coordination
import Documents
import Foundation
import Studies
import Training

/// The consequences of resuming a study that was started with another `TrainingVersion`, which the user must accept.
package struct TrainingChange: CustomStringConvertible {
  /// What a run does with one of its trials.
  private enum Action: Equatable {
    case keep(version: Int)
    case train

    /// The checkpoint or the model is of another version, so that the trial cannot resume from it.
    case startOver

    case skip

    var keptVersion: Int? { if case .keep(let version) = self { version } else { nil } }
  }

  /// The trials that would be compared with finished trials of another version.
  private var incomparable: [Trial] = []

  /// The number of those finished trials.
  private var finishedCount = 0

  /// The trials whose checkpoints or models would be discarded.
  private var startingOver: [Trial] = []

  /// Reads the output directory of a run, without changing it; `nil` if there is nothing to accept.
  /// - Parameter retried: the stored numbers of finished trials that the run trains again.
  package init?(in run: StudyRun, retried: Set<Int>) {
    // The coordinator reports errors when it opens the directory.
    guard let stored = try? StoredStudy(directory: run.directory) else { return nil }
    let storedNumbers = TrialMatching(of: run.sweep, in: stored).storedNumbers
    let actions = mapTrials(run.trials.count) { number in
      let kept = storedNumbers[number].flatMap { retried.contains($0) ? nil : stored.allTrials[$0] }
      return Self.action(for: run.trials[number], stored: kept, in: run)
    }
    startingOver = run.trials.filter { actions[$0.number] == .startOver }
    // Only the trials of one experiment are compared. If one has the current version, the user has already accepted.
    for experiment in run.study.experiments {
      let trials = run.trials.filter { $0.experiment.name == experiment.name }
      let versions = trials.compactMap { actions[$0.number].keptVersion }
      let trained = trials.filter { [.train, .startOver].contains(actions[$0.number]) }
      guard !versions.isEmpty, !trained.isEmpty, !versions.contains(TrainingVersion.current) else { continue }
      incomparable += trained
      finishedCount += versions.count
    }
    guard !incomparable.isEmpty || !startingOver.isEmpty else { return nil }
  }

  /// - Parameter stored: `nil` for a trial that is new or retried.
  private static func action(for trial: Trial, stored: StoredTrial?, in run: StudyRun) -> Action {
    if let stored, stored.state == .done { return action(forFinished: stored, as: trial) }
    let isInOtherShard = run.otherShards?.contains(trial.number) ?? (stored?.state == .otherShard)
    if isInOtherShard || stored?.isCancelledByUser == true { return .skip }
    guard let stored, stored.attempts > 0 else { return .train }
    let checkpoint = Checkpoints(directory: StudyDirectory.modelDirectory(ofTrial: stored.id, in: run.directory)).all
      .first
    guard let version = try? checkpoint?.trainingVersion() else { return .train }
    return version == TrainingVersion.current ? .train : .startOver
  }

  private static func action(forFinished stored: StoredTrial, as trial: Trial) -> Action {
    guard let version = TrialOrigin(result: stored.result)?.trainingVersion else { return .skip }
    guard version != TrainingVersion.current, stored.resultKind == .done,
      let old = try? Trial(payload: stored.plan.payload)
    else { return .keep(version: version) }
    return trial.hasSameEvaluation(as: old) ? .keep(version: version) : .startOver
  }

  package var description: String {
    let mixing = "\(Self.text(incomparable)) would not be comparable with \(finishedCount.counted("finished trial"))"
    let retraining = "\(Self.text(startingOver)) would be trained again from the start"
    let consequences = (incomparable.isEmpty ? [] : [mixing]) + (startingOver.isEmpty ? [] : [retraining])
    return "this heatsweep trains differently from the one that began the study, so that "
      + consequences.joined(separator: ", and ")
  }

  /// Names a few trials by their IDs, and more by their arms.
  private static func text(_ trials: [Trial]) -> String {
    let arms = trials.map { "\($0.experiment.name)-\($0.arm.name)" }
    let counts = arms.uniqued().map { arm in "\(arms.count { $0 == arm }) of \(arm)" }
    let names = trials.count > 5 ? counts : trials.map(\.id)
    return "\(trials.count.counted("trial")) (\(names.joined(separator: ", ")))"
  }
}

extension StoredTrial {
  /// Other cancellations are due to time limits, and the next run may undo them.
  fileprivate var isCancelledByUser: Bool {
    state == .cancelled && failureReason == CancellationCause.request.description
  }
}
