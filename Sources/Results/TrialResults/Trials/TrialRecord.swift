import Studies

/// A trial, its state and, once it has finished, its result.
package struct TrialRecord: Codable, Sendable, Equatable {
  package enum State: String, Codable, Sendable, CaseIterable {
    case done

    /// The loss or a weight became infinite or NaN; see `TrialResult.divergence`.
    case diverged

    /// The pruner of a search has stopped the training. The trial has results on validation images, but no model.
    case pruned

    case failed

    /// The user or a time limit ended the trial. Unlike a failure, this says nothing about the arm's settings.
    case cancelled

    case pending

    /// The trial finished with a stored result that cannot be decoded.
    case unreadable
  }

  package var trial: Trial
  package var state: State

  /// The result; `nil` for pending, failed, cancelled and unreadable trials.
  package var result: TrialResult?

  package var failure: String?
  package var worker: String?
  package var attempts: Int

  /// The epochs that workers have reported for a trial that is not finished. No statistic uses them.
  package var reportedEpochs: [EpochResult] = []

  /// Whether the trial is one of those by which its arm is judged, in any state; see `Study.markingComparedTrials(_:)`.
  package var isCompared = true

  /// Whether the study has replaced the finished trial, so that only its tables list it.
  package private(set) var isReplaced = false

  package init(trial: Trial, state: State, result: TrialResult?, failure: String?, worker: String?, attempts: Int) {
    self.trial = trial
    self.state = state
    self.result = result
    self.failure = failure
    self.worker = worker
    self.attempts = attempts
  }

  package var asReplaced: TrialRecord {
    var record = self
    record.isCompared = false
    record.isReplaced = true
    return record
  }

  /// The learning curve, as far as it is known.
  package var epochs: [EpochResult] { result?.epochs ?? reportedEpochs }

  /// Whether the trial's outcome is informative about its hyperparameters: it was completed or pruned, or it diverged
  /// or failed.
  package var hasKnownOutcome: Bool { isValidated || state == .diverged || state == .failed }

  /// Whether the trial has ended with results on validation images.
  package var isValidated: Bool { state == .done || state == .pruned }

  /// Whether the trial has given a model that reaches the experiment's minimum accuracies.
  package var isUsable: Bool { state == .done && accuracyShortfall == nil }

  /// Whether the model is one of the compared models of its arm.
  package var isIncluded: Bool { isCompared && isUsable }

  /// A description of the first minimum accuracy that the model misses, such as `validation accuracy 0.5 is below 0.7`;
  /// `nil` if the model reaches all minimums.
  private var accuracyShortfall: String? {
    guard let epoch = result?.selectedEpoch else { return "no validation accuracy" }
    let experiment = trial.experiment
    // NaN counts as too low, since comparisons with NaN are false.
    guard epoch.validationAccuracy >= experiment.minValidationAccuracy else {
      return "validation accuracy \(epoch.validationAccuracy) is below \(experiment.minValidationAccuracy)"
    }
    guard let minimum = experiment.minSelectionAccuracy, !(epoch.selectionAccuracy >= minimum) else { return nil }
    let kind = epoch.robustAccuracy == nil ? "balanced accuracy" : "robust accuracy"
    return "\(kind) \(epoch.selectionAccuracy) is below \(minimum)"
  }

  /// The reason why the model is excluded from comparisons; `nil` for included and pending trials.
  package var exclusionReason: String? {
    switch state {
    case .pending: return nil
    case .diverged: return result?.divergence ?? "diverged"
    case .pruned: return "pruned after epoch \(result?.epochs.count ?? 0)"
    case .failed: return failure ?? "failed repeatedly"
    case .cancelled: return failure ?? "cancelled"
    case .unreadable: return "the stored result cannot be read"
    case .done where isReplaced: return "replaced by other trials"
    case .done: return accuracyShortfall ?? (isCompared ? nil : "only part of the search")
    }
  }
}

extension Sequence where Element == TrialRecord {
  /// The records ordered by trial number. Only the numbers are sorted, since a record takes kilobytes to copy.
  package func sortedByNumber() -> [TrialRecord] {
    let records = Array(self)
    let numbers = records.indices.map { records[$0].trial.number }
    let order = records.indices.sorted { numbers[$0] < numbers[$1] }
    return order.elementsEqual(records.indices) ? records : order.map { records[$0] }
  }

  /// The records of one arm that are included in comparisons, ordered by trial number.
  package func included(experiment: String, arm: String) -> [TrialRecord] {
    filter { $0.isIncluded && $0.trial.experiment.name == experiment && $0.trial.armName == arm }
      .sortedByNumber()
  }

  /// Returns the records of finished trials without a usable model, ordered by trial number. Pruned trials are not
  /// listed, since pruning is a normal part of a search and not a problem.
  package func excluded() -> [TrialRecord] {
    filter { $0.state != .pending && $0.state != .pruned && !$0.isUsable }.sortedByNumber()
  }
}

/// The number of trials in each state: `trials` in `summary.json`.
package struct TrialCounts: Codable, Sendable, Equatable {
  package var planned = 0
  package var done = 0
  package var diverged = 0
  package var failed = 0
  package var pending = 0

  /// The number of trials whose result cannot be read; `nil` if there are none.
  package var unreadable: Int?

  /// The number of cancelled trials; `nil` if there are none.
  package var cancelled: Int?

  /// The number of pruned trials; `nil` if there are none.
  package var pruned: Int?

  /// The number of usable models that are only part of a search, and are not compared; `nil` if there are none.
  package var searched: Int?

  package var included = 0

  package init(_ records: some Sequence<TrialRecord>) {
    for record in records {
      planned += 1
      switch record.state {
      case .done: done += 1
      case .diverged: diverged += 1
      case .pruned: pruned = (pruned ?? 0) + 1
      case .failed: failed += 1
      case .cancelled: cancelled = (cancelled ?? 0) + 1
      case .pending: pending += 1
      case .unreadable: unreadable = (unreadable ?? 0) + 1
      }
      if record.isIncluded { included += 1 }
      if record.isUsable, !record.isCompared { searched = (searched ?? 0) + 1 }
    }
  }
}
