import Foundation
import Networks
import Report
import Studies
import TestKit
import Testing

@Suite struct ModelExamplesTests {
  @Test func `heatmaps use the weights of the median model, and missing weights give a warning`() throws {
    let models = FileManager.default.temporaryDirectory.appendingPathComponent("heatsweep-maps-\(UUID().uuidString)")
    defer { try? FileManager.default.removeItem(at: models) }
    let study = SyntheticStudy(trials: [3])
    let network = Network.compact
    let stored = try #require(study.records.medianModel(experiment: "size", arm: "cce")).trial.id
    let missing = try #require(study.records.medianModel(experiment: "size", arm: "heatmap")).trial.id
    let directory = models.appendingPathComponent(stored)
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
    try network.initialParameters(seed: 5).safetensors().write(
      to: directory.appendingPathComponent("weights.safetensors"))

    let examples = ModelExamples(records: study.records, study: study.study, models: models)
    #expect(examples.maps.map(\.className) == ["NOR", "DCM", "HCM", "ARV"])
    #expect(examples.maps.allSatisfy { $0.trialID == stored && $0.arm == "cce" })
    #expect(
      examples.maps.allSatisfy { $0.map.count == $0.pixels.count && $0.map.allSatisfy { $0 >= 0 && $0.isFinite } })
    #expect(examples.maps.contains { map in map.map.contains { $0 > 0 } })
    #expect(examples.images.count == 16)
    // The image in the overlay is one of the samples.
    #expect(examples.images.contains { $0.pixels == examples.maps[0].pixels })
    #expect(examples.warnings.count == 1)
    #expect(examples.warnings[0].contains(missing))
  }
}

@Suite struct MedianModelTests {
  @Test func `median model has the median fraction among included models`() throws {
    var study = SyntheticStudy(trials: [5])
    for index in 0..<5 {
      study.records[index].result?.test?[.hirescam]?.inside = [0.5, 0.1, 0.9, 0.3, 0.7][index]
    }
    #expect(study.records.medianModel(experiment: "size", arm: "cce")?.trial.replicate == 0)
    // The lower of two.
    study.records[2].result?.epochs[4].validationAccuracy = 0.1
    #expect(study.records.medianModel(experiment: "size", arm: "cce")?.trial.replicate == 3)
    // NaN is ignored.
    study.records[1].result?.test?[.hirescam]?.inside = .nan
    #expect(study.records.medianModel(experiment: "size", arm: "cce")?.trial.replicate == 0)
    #expect(study.records.medianModel(experiment: "size", arm: "nobody") == nil)
    // Without masks, accuracies are compared.
    for index in 0..<5 {
      study.records[index].result?.test?[.hirescam]?.inside = nil
      study.records[index].result?.test?.accuracy = [0.5, 0.1, 0.9, 0.3, 0.7][index]
    }
    #expect(study.records.medianModel(experiment: "size", arm: "cce")?.trial.replicate == 3)
  }
}
