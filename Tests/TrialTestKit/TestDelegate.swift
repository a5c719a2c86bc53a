import Training

/// A delegate whose behavior a test gives as functions.
package struct TestDelegate: TrainerDelegate {
  private let cancellation: () -> Bool
  private let progress: (TrialProgress) -> Void
  private let checkpoint: (String) throws -> Void
  private let warning: (String) -> Void

  package init(
    isCancelled: @escaping () -> Bool = { false }, didProgress: @escaping (TrialProgress) -> Void = { _ in },
    didSaveCheckpoint: @escaping (String) throws -> Void = { _ in }, warn: @escaping (String) -> Void = { _ in }
  ) {
    cancellation = isCancelled
    progress = didProgress
    checkpoint = didSaveCheckpoint
    warning = warn
  }

  /// - Parameter steps: the number of cancellation checks before the training is cancelled.
  package init(cancellingAfter steps: Int, warn: @escaping (String) -> Void = { _ in }) {
    var checkCount = 0
    self.init(
      isCancelled: {
        checkCount += 1
        return checkCount > steps
      }, warn: warn)
  }

  package func isCancelled() -> Bool {
    cancellation()
  }

  package func didProgress(_ report: TrialProgress) {
    progress(report)
  }

  package func didSaveCheckpoint(_ name: String) throws {
    try checkpoint(name)
  }

  package func warn(_ line: String) {
    warning(line)
  }
}
