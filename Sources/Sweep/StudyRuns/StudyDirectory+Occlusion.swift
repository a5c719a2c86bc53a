import Attribution
import Cluster
import Datasets
import Images
import Models
import Report
import Studies
import TrialResults

/// The maps by occlusion at the top of a report. They take 24 passes per image, and so are computed only for the
/// models that the report shows, which are known when all trials have ended.
extension StudyDirectory {
  /// Returns the shown models that lack these maps; none if trials are pending, or if HiResCAM suffices for all.
  package func modelsLackingOcclusionMaps() throws -> [(record: TrialRecord, model: TrainedModel)] {
    guard !records.contains(where: { $0.state == .pending }) else { return [] }
    let name = study.experiments.count > 1 ? report().mainExperimentName : study.experiments[0].name
    let shown = study.experiments.filter { $0.name == name }.flatMap {
      ModelExamples.shownModels(in: $0, records: records, study: study, models: OutputEntry.models.url(in: url))
    }
    let lacking = try shown.filter { try !examples(of: $0).examples.contains { $0.role == .occlusion } }
    guard !lacking.isEmpty else { return [] }
    let models = try shown.map { (record: $0, model: try model(of: $0)) }
    guard models.map(\.model).hasGlobalReceptiveField else { return [] }
    return models.filter { pair in lacking.contains { $0.trial.id == pair.record.trial.id } }
  }

  /// Computes the maps of a trial's model, and adds them to its examples.
  package func addOcclusionMaps(of model: TrainedModel, to record: TrialRecord, datasets: DatasetStore) throws {
    guard let predictions = record.result?.predictions else { return }
    let test = try ImageSets(ImageSets.Source(of: record.trial), from: datasets).test
    var examples = try examples(of: record)
    try examples.appendOcclusionMaps { indices in
      guard indices.allSatisfy({ $0 < min(test.count, predictions.count) }) else { return [] }
      let request = HeatmapRequest(.hierarchicalOcclusion, classes: indices.map { predictions[$0] })
      let pipeline = Pipeline(preprocessing: record.trial.experiment.source.preprocessing, models: [model])
      return try pipeline.heatmaps([request], for: ImageBatch(test, indices))[0].map { $0?.pixels }
    }
    try examples.write(to: record.examplesFile(in: OutputEntry.models.url(in: url)), format: test.format)
  }

  private func examples(of record: TrialRecord) throws -> TrialExamples {
    try TrialExamples(contentsOf: record.examplesFile(in: OutputEntry.models.url(in: url)), of: record.trial)
  }
}
