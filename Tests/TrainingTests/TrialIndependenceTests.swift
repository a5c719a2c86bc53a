import Foundation
import Images
import Studies
import Testing
import Training
import TrialResults
import TrialTestKit

/// A trial gets nothing from the trials that its worker has run before, and its mitigation acts in every design.
@Suite struct TrialIndependenceTests {
  private static let frozen = "weights: start.safetensors\ntrainable_layers: head"

  private let folder: NoiseFolder

  init() throws {
    folder = try NoiseFolder()
  }

  /// Gives the images one of three sites, and a triangular mask if their site is among `sites`.
  private func addMasks(atSites sites: [Int] = [0, 1, 2]) throws {
    let mask = (0..<32 * 32).map { UInt8($0 / 32 + $0 % 32 < 28 ? 1 : 0) }
    let url = folder.directory.url
    try PNGWriter.encode(mask, width: 32, height: 32, as: .gray).write(to: url.appending(path: "mask.png"))
    let rows = (0..<40).map { "\($0).png,\($0 % 2),site\($0 % 3),\(sites.contains($0 % 3) ? "mask.png" : "")\n" }
    try Data(("image,label,site,mask\n" + rows.joined()).utf8).write(to: url.appending(path: "images.csv"))
  }

  /// Trains trials one after another, with the caches of one worker.
  private func results(of trials: [Trial]) throws -> [TrialResult] {
    let features = FeatureCache(directory: nil)
    let weights = WeightsCache()
    let images = ImageCache()
    return try trials.map { trial in
      let directory = try TrialDirectory()
      var trainer = TrialTrainer(
        trial: trial, images: try images.images(for: trial), pretrained: try weights.weights(for: trial),
        directory: directory.url)
      trainer.featureCache = features
      return try withExtendedLifetime(directory) { try trainer.run() }
    }
  }

  private func expectIndependence(of trials: [Trial]) throws {
    let forward = try results(of: trials).compactMap(\.modelDigest)
    let backward = try results(of: trials.reversed()).compactMap(\.modelDigest)
    #expect(forward.count == trials.count && forward == backward.reversed())
  }

  @Test(arguments: ["average 2, conv 3x3x8, pool", "pool, conv 3x3x8, average 2"])
  func `network with the same weights and other layers has its own features`(layers: String) throws {
    let arms = "{name: a}, {name: b, model: {layers: [conv 3x3x8, \(layers), global average, dense 2]}}"
    try expectIndependence(of: folder.study("\(Self.frozen)\ntrials_per_arm: 1", arms: arms, data: "").trials())
  }

  @Test func `localizer that has learned from one fold is not used in another`() throws {
    try addMasks(atSites: [0, 2])
    let study = try folder.study("\(Self.frozen)\nmitigation: region_pooling", data: "split: {folds: site}")
    try expectIndependence(of: study.trials())
  }

  @Test func `images whose masks are not used get predicted regions in every fold`() throws {
    try addMasks()
    // The loss is 100 for each image that has a region.
    let loss = "mitigation: {formula: \"0 * mean(map) + 1\", weight: 100, mask_fraction: 0.5}"
    let study = try folder.study("\(Self.frozen)\noptimizer: adamw\nepochs: 1\n\(loss)")
    #expect(try results(of: study.trials()).allSatisfy { $0.epochs[0].trainingLoss > 100 })
  }

  @Test(arguments: ["relevant: [1]", "irrelevant: [1]"])
  func `exchange with whole masks changes the images, whatever the masks mark`(data: String) throws {
    try addMasks()
    let study = try folder.study(data: data, mitigation: "{type: background_exchange, mask: whole, fill: exchange}")
    #expect(Set(try results(of: study.trials()).map(\.epochs[0].trainingLoss)).count == 2)
  }

  @Test(arguments: ["background_exchange", "contrastive", "right_reasons"], [0, 1])
  func `patients are classified by the logits that a mitigation protects`(type: String, weight: Int) throws {
    try addMasks()
    let study = try folder.study(data: "", mitigation: "{type: \(type), weight: \(weight)}")
    #expect(study.trials().map(\.settings.mitigatesOnlyLogits) == [false, weight > 0])
  }
}
