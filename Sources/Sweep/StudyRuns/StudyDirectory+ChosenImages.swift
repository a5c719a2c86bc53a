import Attribution
import Datasets
import Files
import Images
import Models
import Report
import Studies
import TrialResults

extension StudyDirectory {
  /// Returns the heatmaps of some test images, by each arm's median model among those that were tested on them.
  /// - Parameter files: the images, by their names in the dataset, or by paths that end with these.
  /// - Throws: `HeatsweepError` if a file is no test image.
  package func heatmaps(ofFiles files: [String], datasets: DatasetStore) throws -> [(TrialRecord, TrialExamples)] {
    let experiment = report().main.settings
    let folds = try storedDatasets().first { $0.experiment == experiment.name }?.folds.map(\.files) ?? []
    return try files.flatMap { file in
      let matches = folds.enumerated().flatMap { fold, names in
        names.indices.filter { "/\(file)".hasSuffix("/\(names[$0])") }.map { (fold: fold, image: $0) }
      }
      guard let (fold, image) = matches.max(by: { folds[$0.fold][$0.image].count < folds[$1.fold][$1.image].count })
      else {
        throw HeatsweepError(
          """
          --images: '\(file)' is no test image of \(experiment.name); name a `file` of images.csv, or use \
          `heatsweep predict --heatmaps`
          """)
      }
      let models = experiment.arms.compactMap { arm in
        records.included(experiment: experiment.name, arm: arm.name).filter { $0.trial.fold ?? 0 == fold }.medianModel
      }
      return try models.map { ($0, try example(image, of: $0, datasets: datasets)) }
    }
  }

  private func example(_ image: Int, of record: TrialRecord, datasets: DatasetStore) throws -> TrialExamples {
    let test = try ImageSets(ImageSets.Source(of: record.trial), from: datasets).test
    let models = [try model(of: record)]
    func maps(by method: AttributionMethodKind) throws -> [[Float]?] {
      let request = HeatmapRequest(method, classes: [record.result?.test?.predictedClasses[image] ?? 0])
      return try models.heatmaps([request], for: ImageBatch(test, [image]))[0].map { $0?.pixels }
    }
    var examples = try TrialExamples([(.common, image)], in: test) { _ in try maps(by: .hirescam) }
    if models.hasGlobalReceptiveField {
      try examples.appendOcclusionMaps(of: [image], format: test.format) { _ in try maps(by: .hierarchicalOcclusion) }
    }
    return examples
  }
}
