import Attribution
import Cluster
import Datasets
import Images
import Models
import Report
import Studies
import TrialResults

/// The maps by occlusion in a report. They take 25 passes per image, and so are computed only for the models and
/// images that the report shows, which are known when all trials have ended.
extension StudyDirectory {
  /// The test images for which a trial's model has no map by occlusion yet.
  package typealias PendingOcclusion = (record: TrialRecord, model: TrainedModel, images: [Int])

  /// The number of arms up to which the maps are computed.
  private static let maxOccludedArms = 4

  /// Returns the maps that the report lacks; none if trials are pending, or if HiResCAM suffices for all shown models.
  package func pendingOcclusions() throws -> [PendingOcclusion] {
    guard !records.contains(where: { $0.state == .pending }) else { return [] }
    let name = study.experiments.count > 1 ? report().main.name : study.experiments[0].name
    let examples = ModelExamples(
      records: records.filter { $0.trial.experiment.name == name }, study: study,
      models: OutputEntry.models.url(in: url))
    let maps = Dictionary(grouping: examples.mapsForOcclusion(in: name), by: \.trialID)
    guard maps.count <= Self.maxOccludedArms, maps.values.joined().contains(where: { $0.occlusionMap == nil }) else {
      return []
    }
    let shown: [PendingOcclusion] = try records.compactMap { record in
      try maps[record.trial.id].map {
        (record, try model(of: record), $0.filter { $0.occlusionMap == nil }.map(\.image))
      }
    }
    return shown.map(\.model).hasGlobalReceptiveField ? shown.filter { !$0.images.isEmpty } : []
  }

  /// Computes the maps, and adds them to the trial's examples.
  package func addOcclusionMaps(_ pending: PendingOcclusion, datasets: DatasetStore) throws {
    let (record, model, images) = pending
    guard let predictions = record.result?.test?.predictedClasses else { return }
    let file = record.examplesFile(in: OutputEntry.models.url(in: url))
    let test = try ImageSets(ImageSets.Source(of: record.trial), from: datasets).test
    var examples = try TrialExamples(contentsOf: file, of: record.trial)
    try examples.appendOcclusionMaps(of: images) { indices in
      guard indices.allSatisfy({ $0 < min(test.count, predictions.count) }) else { return [] }
      let request = HeatmapRequest(.hierarchicalOcclusion, classes: indices.map { predictions[$0] })
      let pipeline = Pipeline(preprocessing: record.trial.experiment.source.preprocessing, models: [model])
      return try pipeline.heatmaps([request], for: ImageBatch(test, indices))[0].map { $0?.pixels }
    }
    try examples.write(to: file, format: test.format)
  }
}
