import Attribution
import Evaluation
import Files
import Foundation
import Images
import Models
import Studies
import Training
import TrialResults

/// Work on the stored model of a trial. A worker and the coordinator do it with the same code.
///
/// Tasks follow the trials and the search for concepts. They add the edits that a model lacks, as far as the analysis
/// needs each `Edit.Stage`, or its maps by occlusion.
package struct ModelTask: Codable {
  package enum Work: Codable {
    case edits([Edit.Step])

    /// Computes the maps by occlusion of some test images.
    case occlusion(images: [Int])
  }

  struct Output: Codable {
    /// The result of each of the `steps`.
    let edits: [EditResult]

    /// The encoded `TrialExamples` that the model gains.
    let examples: Data
  }

  let record: TrialRecord
  let work: Work

  var steps: [Edit.Step] { if case .edits(let steps) = work { steps } else { [] } }

  func run(on model: TrainedModel, test: ImageDataset, makeTrainer: () throws -> TrialTrainer) throws -> Output {
    guard let unedited = record.result?.test else { throw HeatsweepError("\(record.trial.id): has no test") }
    var results: [EditResult] = []
    var examples = TrialExamples([], in: test) { _ in [] }
    switch work {
    case .edits(let steps):
      results = try makeTrainer().run(steps, on: model, unedited: unedited)
      examples.append(results.flatMap(\.examples))
    case .occlusion(let images):
      let shown = Set(images).sorted().filter { $0 < min(test.count, unedited.predictedClasses.count) }
      let request = HeatmapRequest(.hierarchicalOcclusion, classes: shown.map { unedited.predictedClasses[$0] })
      let pipeline = Pipeline(preprocessing: record.trial.experiment.source.preprocessing, models: [model])
      examples = try TrialExamples(shown.map { (.occlusion, $0) }, in: test) {
        $0.isEmpty ? [] : try pipeline.heatmaps([request], for: ImageBatch(test, $0))[0].map { $0?.pixels }
      }
    }
    return Output(edits: results, examples: try examples.encoded(format: test.format))
  }
}
