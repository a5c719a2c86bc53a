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

/// Reports the phases of a trial, and the computations of features that interrupt them.
final class ProgressReporter {
  /// The fraction of a trial at which its training ends and its evaluation begins.
  static let trainedFraction = 0.9

  let isCancelled: () -> Bool
  let sharesFeatures: Bool
  private let send: (TrialProgress) -> Void
  private var phase = TrialProgress(fraction: 0, description: "preparing the model")

  /// - Parameter sharesFeatures: whether other trials have the same frozen layers.
  init(
    isCancelled: @escaping () -> Bool, sharesFeatures: Bool = false,
    send: @escaping (TrialProgress) -> Void = { _ in }
  ) {
    self.isCancelled = isCancelled
    self.sharesFeatures = sharesFeatures
    self.send = send
  }

  func report(_ fraction: Double, _ description: String) {
    phase = TrialProgress(fraction: fraction, description: description)
    send(phase)
  }

  /// - Parameter images: a phrase such as `test images`.
  func reportEvaluation(on images: String) {
    report(Self.trainedFraction, "evaluating on \(images)")
  }

  /// Calls a function that may have to run frozen layers. If it does, reports its progress, and then the phase again.
  /// - Parameter title: what the features are for, such as `crop`; empty for the images of the dataset.
  /// - Throws: `CancellationError`, and the errors of `body`.
  func computingFeatures<Value>(
    for title: String, _ body: (FeatureCache.ProgressHandler) throws -> Value
  ) throws -> Value {
    var isInterrupted = false
    let value = try body { progress in
      if isCancelled() { throw CancellationError() }
      isInterrupted = true
      send(
        TrialProgress(
          fraction: phase.fraction, description: title.isEmpty ? progress.description : "\(title): \(progress)",
          setupFraction: sharesFeatures ? progress.fraction : nil))
    }
    if isInterrupted { send(phase) }
    return value
  }
}
