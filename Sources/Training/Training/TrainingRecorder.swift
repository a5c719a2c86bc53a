import Networks
import Studies
import TrialResults

/// Saves the checkpoints of a branch's training, and reports its progress and its epochs.
final class TrainingRecorder {
  /// The shortest time between checkpoints, as a multiple of the time for saving one, so that saving takes at most 1 %
  /// of the time.
  private static let intervalPerSaveTime = 100

  private let branch: Trial
  private let reporter: ProgressReporter

  /// `nil` for a label's part of a shared network, and for further branches of an ensemble.
  private let checkpoints: Checkpoints?

  /// Further branches are heads, which take seconds, and report only their progress.
  private let isFirstBranch: Bool

  /// The fractions of the trial at which this training begins and ends.
  private let fractions: ClosedRange<Double>

  private let minInterval: Duration
  private var nextCheckpoint: ContinuousClock.Instant

  /// The state after the latest epoch, as long as it is neither saved nor trained further.
  private var unsaved: TrainingState?

  init(branch index: Int, of trial: Trial, checkpoints: Checkpoints?, minInterval: Duration, reporter: ProgressReporter)
  {
    let fractionPerBranch = ProgressReporter.trainedFraction / Double(trial.branches.count)
    branch = trial.branches[index]
    fractions = Double(index) * fractionPerBranch...Double(index + 1) * fractionPerBranch
    nextCheckpoint = .now + minInterval
    self.checkpoints = index == 0 ? checkpoints : nil
    isFirstBranch = index == 0
    self.minInterval = minInterval
    self.reporter = reporter
  }

  var isCheckpointDue: Bool { checkpoints != nil && .now >= nextCheckpoint }

  /// Returns the state of the latest checkpoint, or else the initial one.
  func restoredState(pretrained weights: PretrainedWeights?) throws -> TrainingState {
    let delegate = reporter.delegate
    guard let checkpoints, let state = try checkpoints.load(branch, pretrained: weights, warn: delegate.warn) else {
      return TrainingState(of: branch, pretrained: weights)
    }
    let names = checkpoints.all.map(\.url.lastPathComponent)
    if let latest = names.first { delegate.didLoadCheckpoint(latest) }
    // The previous attempt may have ended before it could report its latest checkpoint.
    for name in names.reversed() {
      try delegate.didSaveCheckpoint(name)
    }
    reporter.timer.add(state.trainingSeconds, to: .training)
    reporter.timer.add(state.evaluationSeconds, to: .evaluation)
    return state
  }

  /// Saves the state after an epoch if a checkpoint is due, and otherwise keeps it for `saveLatestEpoch`.
  func didFinishEpoch(_ state: TrainingState) throws {
    unsaved = state
    if isCheckpointDue { try saveLatestEpoch() }
  }

  func willTrain() {
    unsaved = nil
  }

  /// Saves the work of a trial that stops between two epochs, or after the last one.
  func saveLatestEpoch() throws {
    if let unsaved { try save(unsaved) }
  }

  /// - Parameter epoch: the progress of an epoch that has not been validated; `nil` between epochs.
  func save(_ state: TrainingState, during epoch: EpochProgress? = nil) throws {
    guard let checkpoints else { return }
    let start = ContinuousClock.now
    unsaved = nil
    var saved = state
    saved.currentEpoch = epoch
    saved.trainingSeconds = reporter.timer[.training]
    saved.evaluationSeconds = reporter.timer[.evaluation]
    try reporter.delegate.didSaveCheckpoint(checkpoints.save(saved, of: branch))
    nextCheckpoint = .now + max(minInterval, (ContinuousClock.now - start) * Self.intervalPerSaveTime)
  }

  /// - Parameter epochs: the number of completed epochs, and the completed fraction of the current one.
  func report(epochs: Double, _ description: String) {
    let fraction = epochs / Double(branch.settings.epochs)
    reporter.report(fractions.lowerBound + fraction * (fractions.upperBound - fractions.lowerBound), description)
  }

  /// Reports the epochs so far, except the last one of the training, which gets the results of the completed model.
  func report(_ epochs: [EpochResult]) {
    guard isFirstBranch else { return }
    reporter.delegate.didFinish(branch.settings.isComplete(after: epochs) ? epochs.dropLast() : epochs)
  }
}
