import Foundation
import Networks
import Studies
import TrialResults

/// The latest two checkpoints in a trial's directory. If the newer one is damaged, training resumes from the older one.
package struct Checkpoints {
  package static let maxCount = 2
  private static let prefix = "checkpoint-"
  private static let suffix = ".safetensors"

  private let directory: URL

  package init(directory: URL) {
    self.directory = directory
  }

  /// The checkpoints, the newest first.
  package var all: [Checkpoint] {
    let names = (try? FileManager.default.contentsOfDirectory(atPath: directory.path)) ?? []
    return names.filter { $0.hasPrefix(Self.prefix) && $0.hasSuffix(Self.suffix) }.sorted(by: >)
      .map { Checkpoint(url: directory.appendingPathComponent($0)) }
  }

  /// Saves a checkpoint, then removes outdated ones. Returns the name of the new file.
  package func save(_ state: TrainingState, of trial: Trial) throws -> String {
    let paddedSteps = String(format: "%09ld", state.optimizer.state.steps)
    // Names sort by age. After an epoch's last batch, there may be two: `a` before the validation, `b` after it.
    let name = Self.prefix + paddedSteps + (state.currentEpoch == nil ? "b" : "a") + Self.suffix
    let checkpoint = Checkpoint(url: directory.appendingPathComponent(name))
    try checkpoint.save(state, of: trial)
    for outdated in all.dropFirst(Self.maxCount) {
      try? FileManager.default.removeItem(at: outdated.url)
    }
    return checkpoint.url.lastPathComponent
  }

  /// The latest usable training state; `nil` if there is none. Unusable files get the extension `damaged`.
  package func load(
    _ trial: Trial, pretrained weights: PretrainedWeights? = nil, warn: (String) -> Void = { _ in }
  ) throws -> TrainingState? {
    for checkpoint in all {
      do {
        return try checkpoint.load(trial, pretrained: weights)
      } catch let error as WeightsError {
        let newURL = checkpoint.url.appendingPathExtension("damaged")
        try? FileManager.default.removeItem(at: newURL)
        try FileManager.default.moveItem(at: checkpoint.url, to: newURL)
        warn("\(error); renamed it to \(newURL.lastPathComponent) and continuing without it")
      }
    }
    return nil
  }
}
