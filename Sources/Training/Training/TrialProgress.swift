import Studies

/// The current activity and the progress of a trial.
package struct TrialProgress: Sendable, Equatable {
  /// The completed fraction of the trial, from 0 to 1.
  package var fraction: Double

  /// A phrase such as `epoch 2/4, loss 0.312`.
  package var description: String

  /// The completed fraction of a step whose result further trials reuse; `nil` outside of such a step.
  package var setupFraction: Double?

  package init(fraction: Double, description: String, setupFraction: Double? = nil) {
    self.fraction = fraction
    self.description = description
    self.setupFraction = setupFraction
  }
}

/// Reports and times the phases of a trial, and the computations of features that interrupt them.
final class ProgressReporter {
  /// The fraction of a trial at which its training ends and its evaluation begins.
  static let trainedFraction = 0.9

  let delegate: any TrainerDelegate
  let timer = PhaseTimer()

  /// Whether other trials have the same frozen layers.
  let sharesFeatures: Bool

  /// Whether they are all tested on the same images, unlike the folds of a cross-validation.
  let sharesTestImages: Bool

  private var phase = TrialProgress(fraction: 0, description: "preparing the model")

  init(delegate: any TrainerDelegate, trial: Trial) {
    self.delegate = delegate
    sharesFeatures = trial.settings.isPretrained || trial.settings.sharedLabels != nil
    sharesTestImages = trial.fold == nil
  }

  func isCancelled() -> Bool {
    delegate.isCancelled()
  }

  func report(_ fraction: Double, _ description: String) {
    phase = TrialProgress(fraction: fraction, description: description)
    delegate.didProgress(phase)
  }

  /// - Parameter images: a phrase such as `test images`.
  func reportEvaluation(on images: String) {
    report(Self.trainedFraction, "evaluating on \(images)")
  }

  /// Calls a function that may have to run frozen layers. If it does, reports its progress, and then the phase again.
  /// - Parameters:
  ///   - title: what the features are for, such as `crop`; empty for the images of the dataset.
  ///   - areReused: whether further trials need the same images.
  /// - Throws: `CancellationError`, and the errors of `body`.
  func computingFeatures<Value>(
    for title: String, areReused: Bool = true, _ body: (FeatureCache.ProgressHandler) throws -> Value
  ) throws -> Value {
    var isInterrupted = false
    let value = try timer.measure(.features) {
      try body { progress in
        if isCancelled() { throw CancellationError() }
        isInterrupted = true
        delegate.didProgress(
          TrialProgress(
            fraction: phase.fraction, description: title.isEmpty ? progress.description : "\(title): \(progress)",
            setupFraction: sharesFeatures && areReused ? progress.fraction : nil))
      }
    }
    if isInterrupted { delegate.didProgress(phase) }
    return value
  }
}
