import Cluster
import Coordination
import Documents
import Foundation
import Studies
import Training

/// The consequences of resuming a study that was started with another `TrainingVersion`, which the user must accept.
package struct TrainingVersionMismatch: CustomStringConvertible {
  /// What a run does with one of its trials.
  private enum Action: Equatable {
    /// Keeps the stored result, which has this training version.
    case keep(version: Int)

    /// Trains the trial from the start, or from a checkpoint of the current version.
    case train

    /// Discards the checkpoint, which is of another version, and trains from the start.
    case restart

    /// Ignores the trial: the user has cancelled it, or its result cannot be decoded.
    case skip

    var keptVersion: Int? { if case .keep(let version) = self { version } else { nil } }
  }

  /// The trials that would be compared with finished trials of another version.
  private var incomparable: [Trial] = []

  /// The number of finished trials of another version that `incomparable` would be compared with.
  private var finishedCount = 0

  /// The trials whose checkpoints would be discarded.
  private var restarted: [Trial] = []

  /// Reads the output directory of a run, without changing it; `nil` if there is nothing to accept.
  /// - Parameter retried: the finished trials that the run trains again, by their numbers in the output directory.
  package init?(in run: StudyRun, retried: Set<Int>) {
    // Read errors are ignored here, since the coordinator reports them when it opens the directory.
    guard let stored = try? StoredStudy(directory: run.directory),
      let (all, matching) = try? run.matchTrials(in: stored)
    else { return nil }
    let storedNumbers = matching.storedNumbers
    let actions = parallelMap(all.count) { number in
      let previous = storedNumbers[number].flatMap { retried.contains($0) ? nil : stored.allTrials[$0] }
      return Self.action(for: previous, in: run.directory)
    }
    restarted = all.filter { actions[$0.number] == .restart }
    // Trials are compared within experiments. A result of the current version shows that the user has already accepted.
    for experiment in run.study.experiments {
      let trials = all.filter { $0.experiment.name == experiment.name }
      let versions = trials.compactMap { actions[$0.number].keptVersion }
      let toTrain = trials.filter { [.train, .restart].contains(actions[$0.number]) }
      guard !versions.isEmpty, !toTrain.isEmpty, !versions.contains(TrainingVersion.current) else { continue }
      incomparable += toTrain
      finishedCount += versions.count
    }
    guard !incomparable.isEmpty || !restarted.isEmpty else { return nil }
  }

  /// - Parameter stored: `nil` for a trial that is new or retried.
  private static func action(for stored: StoredTrial?, in directory: URL) -> Action {
    if let stored, stored.state == .done {
      return (TrialProvenance(result: stored.result)?.trainingVersion).map(Action.keep) ?? .skip
    }
    if stored?.isCancelledByUser == true { return .skip }
    guard let stored, stored.attempts > 0 else { return .train }
    let checkpoints = Checkpoints(directory: OutputEntry.modelDirectory(ofTrial: stored.id, in: directory))
    guard let version = try? checkpoints.all.first?.trainingVersion() else { return .train }
    return version == TrainingVersion.current ? .train : .restart
  }

  package var description: String {
    let finished = finishedCount.counted("finished trial")
    let mismatch = "\(Self.summary(of: incomparable)) would not be comparable with \(finished)"
    let retraining = "\(Self.summary(of: restarted)) would be trained again from the start"
    let consequences = (incomparable.isEmpty ? [] : [mismatch]) + (restarted.isEmpty ? [] : [retraining])
    return "this heatsweep trains differently from the one that began the study, so "
      + consequences.joined(separator: ", and ")
  }

  /// Lists up to five trials by their IDs, and more than five as counts per arm.
  private static func summary(of trials: [Trial]) -> String {
    let arms = trials.map { "\($0.experiment.name)-\($0.armName)" }
    let counts = arms.uniqued().map { arm in "\(arms.count { $0 == arm }) of \(arm)" }
    let names = trials.count > 5 ? counts : trials.map(\.id)
    return "\(trials.count.counted("trial")) (\(names.joined(separator: ", ")))"
  }
}
