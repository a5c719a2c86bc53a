import Cluster
import Coordination
import Datasets
import Documents
import Evaluation
import Files
import Foundation
import Images
import Studies
import Training
import TrialResults

/// Runs `ModelTask`s, in this process or on the workers of the study.
extension StudyDirectory {
  /// Runs tasks in this process.
  /// - Parameter willRun: receives the index of each task.
  package func run(
    _ tasks: [ModelTask], datasets: DatasetStore, features: FeatureCache = FeatureCache(directory: nil),
    willRun: (Int) throws -> Void
  ) throws {
    try ModelTaskStore.filling(url) { store in
      for (index, task) in tasks.enumerated() {
        try willRun(index)
        let trial = task.record.trial
        let sets = try ImageSets(ImageSets.Source(of: trial), from: datasets)
        let output = try task.run(on: model(of: task.record), test: sets.test) {
          var trainer = TrialTrainer(
            trial: trial, images: TrialImages(sets), pretrained: try WeightsCache.shared.weights(for: trial),
            directory: url)
          trainer.featureCache = features
          return trainer
        }
        try store.add(output, of: task)
      }
    }
  }

  /// Has the workers compute the edits and the maps by occlusion that the models lack. What they leave stays pending.
  package func runModelTasks(on workers: FollowUp) throws {
    var results = self
    for stage in Edit.Stage.allCases {
      let tasks = results.pendingEdits(of: stage)
      guard !tasks.isEmpty else { continue }
      try run(tasks, named: "tests on edited images", on: workers)
      results = try StudyDirectory(url)
    }
    try run(results.pendingOcclusions(), named: "heatmaps by occlusion", on: workers)
  }

  /// Throws unless all tasks succeed, since the next ones are chosen by their results.
  private func run(_ tasks: [ModelTask], named name: String, on workers: FollowUp) throws {
    guard !tasks.isEmpty else { return }
    let payloads = try tasks.map { try WorkerTask.apply(task: $0).payload() }
    guard payloads.allSatisfy({ $0.count <= MessageLimits.payloadSize }) else {
      throw HeatsweepError("the test set is too large to send its \(name)")
    }
    var failure: String?
    try ModelTaskStore.filling(url) { store in
      try workers.perform(payloads) { index, result in
        do {
          try store.add(JSONDecoder().decode(ModelTask.Output.self, from: result.get()), of: tasks[index])
        } catch {
          failure = failure ?? "\(name) of \(tasks[index].record.trial.id): \(error)"
        }
      }
    }
    // The reason may quote an untrusted worker.
    if let failure { throw HeatsweepError(failure.sanitized(maxLength: MessageLimits.longTextLength)) }
    workers.notify("workers have computed the \(name) of \(tasks.count.counted("model"))")
  }
}
