import Studies
import TrialResults

/// What an experiment has found, which model to use, and what to do next, as a value without prose.
///
/// It is decided here and nowhere else, and stored in `summary.json`. Every display words it, and every command that
/// needs a model takes its `choice`.
package struct Conclusion: Codable, Sendable, Equatable {
  /// The mean of an arm's models on an external test set.
  package struct ExternalResult: Codable, Sendable, Equatable {
    package let testSet: String
    package let metric: Metric
    package let value: Double
  }

  package let experiment: String

  /// The caveats that matter more than everything else, such as a failure on an external test set.
  package let leadingCaveats: [Caveat]

  /// The shortcuts that models rely on, the most important first.
  package let shortcuts: [Shortcut]

  package let mainResult: MainResult

  /// The caveats without which the main result would read like an all-clear, and which follow it at once.
  package let qualifications: [Caveat]

  /// The name of the external test set that the main result is about; `nil` for the study's own test images.
  package let testSet: String?

  package let metric: Metric
  package let reference: String

  /// Each other judged arm against the reference, by `metric` on `testSet`.
  package let differences: [Difference]

  /// The undecided arm that is furthest behind the reference, if by more than the margin.
  package let possibleHarm: Difference?

  /// The choice; `nil` if no arm has a model.
  package let choice: ModelChoice?

  /// The accuracies of the chosen model; `nil` without one, and while trials are pending.
  package let accuracies: SplitAccuracies?

  /// The results of the chosen arm on each external test set.
  package let externalResults: [ExternalResult]

  /// The other caveats, the most important first.
  package let caveats: [Caveat]

  package let nextSteps: [NextStep]

  /// The results of all labels; `nil` except in the first conclusion of an experiment with several labels.
  package internal(set) var labels: LabelResults?

  init(_ evidence: Evidence, furtherCaveats: [Caveat]) {
    let verdict = evidence.verdict
    experiment = evidence.experiment.name
    mainResult = MainResult(evidence)
    shortcuts = evidence.shortcuts
    testSet = verdict.testSet.name
    metric = verdict.metric
    reference = verdict.reference.name
    differences = verdict.rows.map(Difference.init)
    let open = differences.filter { !$0.outcome.isDecided && $0.outcome != .undecided(need: .externalTest) }
    possibleHarm = open.filter { $0.gain < -verdict.margin }.min { $0.gain < $1.gain }
    choice = evidence.choice
    accuracies = evidence.accuracies
    externalResults = evidence.verdicts.compactMap { verdict in
      guard let name = verdict.testSet.name,
        let value = verdict.results(of: evidence.chosenArm).mean(of: verdict.metric)
      else { return nil }
      return ExternalResult(testSet: name, metric: verdict.metric, value: value)
    }
    let all = evidence.caveats(for: mainResult)
    let leading = evidence.leadingCaveats(among: all, before: mainResult)
    leadingCaveats = leading
    qualifications = evidence.qualifications(among: all, after: mainResult)
    let shown = leading + qualifications
    caveats = furtherCaveats + all.filter { !shown.contains($0) }
    nextSteps = evidence.nextSteps(after: mainResult)
  }
}

extension Conclusion {
  /// Returns the trials whose mean `predict` and `export` load.
  package func models(among records: [TrialRecord]) -> [TrialRecord] {
    let chosen = Set(choice?.trials ?? [])
    return records.filter { chosen.contains($0.trial.id) && $0.trial.experiment.name == experiment && $0.isIncluded }
  }

  package var allCaveats: [Caveat] { leadingCaveats + qualifications + caveats }

  /// The caveats that matter even if another experiment answers the study's question: harm, and doubtful results.
  package var caveatsForStudy: [Caveat] {
    let worse = differences.filter { $0.outcome == .worse && $0.metric.method == nil }
    let doubts = allCaveats.filter { caveat in
      switch caveat {
      case .harm, .dataset, .emptyMaps, .betterModelsExcluded, .externalLoss, .missedClasses: true
      case .inseparableProperties: true
      case .initialWeights, .fallFromValidation, .undefinedFolds, .optimistic: true
      case .mixedDevices, .mixedInstructionSets, .mixedBuilds, .mixedTrainingVersions, .mixedObjectives: true
      default: false
      }
    }
    return (worse.isEmpty ? [] : [.harm(differences: worse)]) + doubts
  }
}
