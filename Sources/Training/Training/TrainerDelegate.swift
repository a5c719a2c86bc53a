import TrialResults

/// Follows and controls a `TrialTrainer`, on the thread that trains. By default, it does neither.
package protocol TrainerDelegate {
  /// Returns whether to save a checkpoint and stop. It is called between batches.
  func isCancelled() -> Bool

  /// Returns whether the training ends without a test. It is called only at the rungs and at the end of a trial that
  /// can be pruned, and may be called again with the same results.
  func shouldPrune(after epochs: [EpochResult]) throws -> Bool

  func didProgress(_ progress: TrialProgress)

  /// Receives the final results of the epochs so far, also those of earlier attempts, whenever there may be more.
  func didFinish(_ epochs: [EpochResult])

  /// Receives the file name of each new checkpoint, and of those that existed before.
  func didSaveCheckpoint(_ name: String) throws

  /// Receives the file name of the checkpoint from which the training continues.
  func didLoadCheckpoint(_ name: String)

  /// Receives a problem that does not stop the trial, in one line.
  func warn(_ line: String)
}

extension TrainerDelegate {
  package func isCancelled() -> Bool {
    false
  }

  package func shouldPrune(after epochs: [EpochResult]) -> Bool {
    false
  }

  package func didProgress(_ progress: TrialProgress) {}
  package func didFinish(_ epochs: [EpochResult]) {}
  package func didSaveCheckpoint(_ name: String) {}
  package func didLoadCheckpoint(_ name: String) {}
  package func warn(_ line: String) {}
}

/// A delegate with all defaults.
struct SilentDelegate: TrainerDelegate {}
