import Attribution
import Cluster
import Models
import Report
import Studies
import TrialResults

/// The maps by occlusion in a report. They take 25 passes per image, and so are computed only for the models and
/// images that the report shows, which are known when all trials have ended.
extension StudyDirectory {
  /// The number of arms up to which the maps are computed.
  private static let maxOccludedArms = 4

  /// Returns the maps that the report lacks; none if trials are pending, or if HiResCAM suffices for all shown models.
  package func pendingOcclusions() throws -> [ModelTask] {
    guard !records.contains(where: { $0.state == .pending }) else { return [] }
    let name = study.experiments.count > 1 ? report().main.name : study.experiments[0].name
    let examples = ModelExamples(
      records: records.filter { $0.trial.experiment.name == name }, study: study,
      models: OutputEntry.models.url(in: url))
    let maps = Dictionary(grouping: examples.mapsForOcclusion(in: name), by: \.trialID)
    guard maps.count <= Self.maxOccludedArms, maps.values.joined().contains(where: { $0.occlusionMap == nil }) else {
      return []
    }
    let shown = records.filter { maps[$0.trial.id] != nil }
    guard try shown.contains(where: { try [model(of: $0)].hasGlobalReceptiveField }) else { return [] }
    return shown.compactMap { record in
      let images = maps[record.trial.id, default: []].filter { $0.occlusionMap == nil }.map(\.image)
      return images.isEmpty ? nil : ModelTask(record: record, work: .occlusion(images: images))
    }
  }
}
