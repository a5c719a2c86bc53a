import Datasets
import Foundation
import Images
import Report
import Studies
import TestKit
import Testing
import TrialResults

@Suite struct ModelExamplesTests {
  private let models = FileManager.default.temporaryDirectory.appending(path: "heatsweep-maps-\(UUID().uuidString)")
  private let images = ImageDataset(synthetic: .size, count: 12, seed: 1)

  /// Saves examples for all models of a study, whose heatmaps have their trial's number as the hottest pixel.
  private func saveExamples(of study: inout SyntheticStudy) throws {
    for index in study.records.indices {
      study.records[index].result?.test?.trueClasses = images.classIndices
      study.records[index].result?.test?.predictedClasses = images.classIndices
      let record = study.records[index]
      var heatmap = [Float](repeating: 0.01, count: images.format.pixelsPerImage)
      heatmap[record.trial.number] = 1
      let examples = TrialExamples(of: try #require(record.result?.test), on: images) { $0.map { _ in heatmap } }
      let directory = models.appending(path: record.trial.id)
      try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
      try examples.write(to: directory.appending(path: TrialExamples.fileName), format: images.format)
    }
  }

  @Test func `heatmaps are those that the median models have saved`() throws {
    defer { try? FileManager.default.removeItem(at: models) }
    var study = SyntheticStudy(trials: [3])
    try saveExamples(of: &study)
    let examples = ModelExamples(records: study.records, study: study.study, models: models)
    #expect(examples.warnings.isEmpty)
    for arm in ["cce", "heatmap"] {
      let trial = try #require(study.records.included(experiment: "size", arm: arm).medianModel).trial
      let maps = examples.maps.filter { $0.arm == arm }
      #expect(maps.map(\.className) == ["NOR", "DCM", "HCM", "ARV"])
      #expect(maps.map(\.pixels) == (0..<4).map(images.bytes(of:)))
      #expect(maps.allSatisfy { $0.trialID == trial.id && $0.map[trial.number] == 1 })
      #expect(maps.allSatisfy { abs($0.map[100] - 0.01) < 5e-4 })
    }
  }

  @Test func `damaged and missing examples give a warning`() throws {
    defer { try? FileManager.default.removeItem(at: models) }
    var study = SyntheticStudy(trials: [3])
    let missing = ModelExamples(records: study.records, study: study.study, models: models)
    #expect(missing.maps.isEmpty && missing.warnings.count == 1)
    try saveExamples(of: &study)
    let id = try #require(study.records.included(experiment: "size", arm: "heatmap").medianModel).trial.id
    let file = models.appending(path: id).appending(path: TrialExamples.fileName)
    try Data(contentsOf: file).dropLast(100).write(to: file)
    let damaged = ModelExamples(records: study.records, study: study.study, models: models)
    #expect(damaged.warnings == ["\(file.path): the file is damaged"])
    #expect(Set(damaged.maps.map(\.arm)) == ["cce"])
  }

  @Test func `damaged examples of an external test set give a warning`() throws {
    defer { try? FileManager.default.removeItem(at: models) }
    var study = SyntheticStudy(trials: [3])
    try saveExamples(of: &study)
    let id = study.records[0].trial.id
    var test = ExternalTest(name: "clinic", dataset: ExternalDataset(path: "clinic"))
    test.regionExamples = [id: Data("[{".utf8)]
    let examples = ModelExamples(records: study.records, study: study.study, models: models, externalTests: [test])
    let warning = "no images of the regions that \(id) finds: the results on clinic: the file is damaged"
    #expect(examples.warnings == [warning])
  }
}

@Suite struct MedianModelTests {
  @Test func `median model has the median fraction among included models`() throws {
    var study = SyntheticStudy(trials: [5])
    for index in 0..<5 {
      study.records[index].result?.test?[total: Metric(.hirescam, .inside)] = [0.5, 0.1, 0.9, 0.3, 0.7][index]
    }
    #expect(study.records.included(experiment: "size", arm: "cce").medianModel?.trial.replicate == 0)
    // The lower of two.
    study.records[2].result?.epochs[4].setValidationAccuracy(0.1)
    #expect(study.records.included(experiment: "size", arm: "cce").medianModel?.trial.replicate == 3)
    // NaN is ignored.
    study.records[1].result?.test?[total: Metric(.hirescam, .inside)] = .nan
    #expect(study.records.included(experiment: "size", arm: "cce").medianModel?.trial.replicate == 0)
    #expect(study.records.included(experiment: "size", arm: "nobody").medianModel == nil)
    // Without masks, accuracies are compared.
    for index in 0..<5 {
      study.records[index].result?.test?[total: Metric(.hirescam, .inside)] = nil
      study.records[index].result?.test?[total: .testAccuracy] = [0.5, 0.1, 0.9, 0.3, 0.7][index]
    }
    #expect(study.records.included(experiment: "size", arm: "cce").medianModel?.trial.replicate == 3)
  }
}
