import Cluster
import Coordination
import Documents
import Foundation
import Studies
import Training

/// What a run would do to a study that another `TrainingVersion` has begun, and that the user therefore has to accept.
package struct TrainingChange: CustomStringConvertible {
  /// What a run does with one of its trials.
  private enum Work: Equatable {
    case keep(version: Int)
    case train

    /// The checkpoint or the model is of another version, so that the trial cannot resume from it.
    case startOver

    case skip

    var keptVersion: Int? { if case .keep(let version) = self { version } else { nil } }
  }

  /// The trials that would be trained beside finished ones of another version, and the number of those.
  private var incomparable: [Trial] = []
  private var finishedCount = 0

  private var startingOver: [Trial] = []

  /// Reads the output directory of a run, without changing it; `nil` if there is nothing to accept.
  /// - Parameter retried: the stored numbers of finished trials that the run trains again.
  package init?(in run: StudyRun, retried: Set<Int>) {
    // The coordinator reports errors when it opens the directory.
    guard let stored = try? StoredStudy(directory: run.directory) else { return nil }
    let storedNumbers = TrialMatching(of: run.sweep, in: stored).storedNumbers
    let work = mapTrials(run.trials.count) { number in
      let kept = storedNumbers[number].flatMap { retried.contains($0) ? nil : stored.allTrials[$0] }
      return Self.work(on: run.trials[number], stored: kept, in: run)
    }
    startingOver = run.trials.filter { work[$0.number] == .startOver }
    // Only the trials of one experiment are compared. If one has this version already, the user has decided.
    for experiment in run.study.experiments {
      let trials = run.trials.filter { $0.experiment.name == experiment.name }
      let versions = trials.compactMap { work[$0.number].keptVersion }
      let trained = trials.filter { [.train, .startOver].contains(work[$0.number]) }
      guard !versions.isEmpty, !trained.isEmpty, !versions.contains(TrainingVersion.current) else { continue }
      incomparable += trained
      finishedCount += versions.count
    }
    guard !incomparable.isEmpty || !startingOver.isEmpty else { return nil }
  }

  /// - Parameter stored: `nil` for a trial that is new or retried.
  private static func work(on trial: Trial, stored: StoredTrial?, in run: StudyRun) -> Work {
    if let stored, stored.state == .done { return work(onFinished: stored, as: trial) }
    let isInOtherShard = run.otherShards?.contains(trial.number) ?? (stored?.state == .otherShard)
    if isInOtherShard || stored?.isCancelledByUser == true { return .skip }
    guard let stored, stored.attempts > 0 else { return .train }
    let checkpoint = Checkpoints(directory: run.directory.appending(path: "models/\(stored.id)")).all.first
    guard let version = try? checkpoint?.trainingVersion() else { return .train }
    return version == TrainingVersion.current ? .train : .startOver
  }

  private static func work(onFinished stored: StoredTrial, as trial: Trial) -> Work {
    guard let version = TrialOrigin(result: stored.result)?.trainingVersion else { return .skip }
    guard version != TrainingVersion.current, stored.resultKind == .done,
      let old = try? Trial(payload: stored.plan.payload)
    else { return .keep(version: version) }
    return trial.isEvaluated(like: old) ? .keep(version: version) : .startOver
  }

  package var description: String {
    let mixing = "\(Self.text(incomparable)) would not be comparable with \(finishedCount.counted("finished trial"))"
    let loss = "\(Self.text(startingOver)) would be trained again from the start"
    let consequences = (incomparable.isEmpty ? [] : [mixing]) + (startingOver.isEmpty ? [] : [loss])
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
