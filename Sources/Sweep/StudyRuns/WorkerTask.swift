import Files
import Foundation
import Studies

/// The work that a worker gets as the payload of an assignment.
package enum WorkerTask: Codable {
  /// Trains and tests a model.
  case train(trial: Trial)

  /// Classifies a chunk of an external test set.
  case classify(chunk: ChunkTask)

  /// Applies the stored model of a trial.
  case apply(task: ModelTask)

  /// Decodes the form in which the cluster stores and sends a task.
  package init(payload: Data) throws {
    self = try JSONDecoder().decode(WorkerTask.self, from: payload)
  }

  package func payload() throws -> Data {
    try JSONEncoder.stable.encode(self)
  }
}

extension Trial {
  /// Decodes the payload of a study's trial.
  package init(payload: Data) throws {
    guard case .train(let trial) = try WorkerTask(payload: payload) else {
      throw HeatsweepError("expected a trial of a study, found another task")
    }
    self = trial
  }

  package func payload() throws -> Data {
    try WorkerTask.train(trial: self).payload()
  }
}
