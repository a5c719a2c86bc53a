import Cluster
import Files
import Foundation
import Models
import Studies
import Synchronization

/// A task of an `ExternalTestWorkload`: the evaluation of some models on a chunk of images. Workers download the
/// models and the images by digest.
package struct ChunkTask: Codable {
  struct Model: Codable {
    let trial: Trial

    /// The digest of the model's file.
    let digest: String
  }

  /// The digest of a `ChunkFile`.
  let chunk: String

  /// The digest of a JSON array of `Model`.
  let models: String
}

/// Classifies chunks of an external test in a worker.
final class ChunkRunner: Sendable {
  /// The models of the latest chunk with the digest of their list. The next chunk usually needs the same models.
  private let latest = Mutex<(digest: String, models: [TrainedModel])?>(nil)

  func run(_ task: ChunkTask, in session: TrialSession) throws -> TrialOutcome {
    let models = try models(of: task, in: session)
    var chunk = try session.data(named: task.chunk)
    // No other worker needs these images.
    chunk.cache = nil
    let images = try ChunkFile.decode(try chunk.contents())
    let predictions = try ChunkPredictions.predict(with: models, for: images) { count in
      if session.isCancelled { throw CancellationError() }
      session.report(fraction: Double(count) / Double(images.count), description: "image \(count)/\(images.count)")
    }
    session.log("classified \(images.count.counted("image")) with \(models.count.counted("model"))")
    let payload = try JSONEncoder.stable.encode(predictions)
    return TrialOutcome(payload: payload, reproducible: payload, kind: .done)
  }

  private func models(of task: ChunkTask, in session: TrialSession) throws -> [TrainedModel] {
    if let known = latest.withLock(\.self), known.digest == task.models { return known.models }
    // The previous models are freed first, so that both sets are never in memory at once.
    latest.withLock { $0 = nil }
    let list = try JSONDecoder().decode([ChunkTask.Model].self, from: try session.data(named: task.models).contents())
    let pool = WeightPool()
    let models = try list.enumerated().map { index, model in
      session.report(fraction: 0, description: "loading model \(index + 1)/\(list.count)")
      try model.trial.pinInstructionSet()
      let file = session.stagingDirectory.appending(path: "model.safetensors")
      try DurableFile.write(try session.data(named: model.digest).contents(), to: file.path)
      return try model.trial.model(contentsOf: file, pool: pool, remoteData: session.remoteData)
    }
    latest.withLock { $0 = (task.models, models) }
    return models
  }
}
