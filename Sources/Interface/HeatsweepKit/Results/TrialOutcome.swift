import Foundation
import Studies
import StudyRuns
import TrialResults

/// A trial, which trains and tests one model, and its result.
public struct TrialOutcome: Sendable {
  /// The column `trial_id` of `results.csv`, such as `size-baseline-03`.
  public let id: String

  /// The name of the experiment.
  public let experiment: String

  /// The name of the arm.
  public let arm: String

  /// The number within the arm, from 0. Trials with the same one have the same seed in all arms of an experiment.
  public let replicate: Int

  /// The reason why comparisons leave the trial out, such as a divergence or a failure; `nil` if they include it.
  public let exclusionReason: String?

  /// The values on the test images by the names in <doc:reference-metrics>, such as `test_accuracy`; accuracies
  /// and fractions are from 0 to 1. Undefined metrics are missing, and all are if there is no model.
  public let metrics: [String: Double]

  /// The path of the model's weights in the safetensors format; `nil` if there is no model, or they are deleted.
  public let weightsPath: String?

  init(_ record: TrialRecord, in directory: StudyDirectory, table: OutcomeTable) {
    id = record.trial.id
    experiment = record.trial.experiment.name
    arm = record.trial.armName
    replicate = record.trial.replicate
    exclusionReason = record.state == .pending ? "not finished" : record.exclusionReason
    var metrics: [String: Double] = [:]
    for metric in Metric.all(regions: record.trial.experiment.source.format.regionNames) + Metric.scoped {
      metrics[metric.name] = table.value(of: metric, for: record)
    }
    self.metrics = metrics
    let path = directory.weightsFile(of: record.trial).path
    weightsPath = record.state == .done && FileManager.default.fileExists(atPath: path) ? path : nil
  }
}
