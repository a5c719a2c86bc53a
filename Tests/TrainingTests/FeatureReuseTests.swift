import Autodiff
import Foundation
import Images
import Mitigations
import Networks
import Randomness
import Studies
import StudyTestKit
import Testing
import Training
import TrialTestKit

/// Features belong to images: what a dataset says about its images does not compute them again.
@Suite struct FeatureReuseTests {
  /// A way to describe the same files.
  private struct Description {
    static let imageCount = 48

    let name: String
    var label: (Int) -> String = { $0.isMultiple(of: 4) ? "a" : "b" }
    var columns: [String: (Int) -> String] = [:]
    var rows = Array(0..<imageCount)
    var data = ""
    var seed = 1

    /// Returns the last trial of a study of the images in a folder.
    func trial(in folder: URL) throws -> Trial {
      let columns = columns.sorted { $0.key < $1.key }
      let lines = rows.map { image in ["\(image).png", label(image)] + columns.map { $0.value(image) } }
      let table = ([["image", "label"] + columns.map(\.key)] + lines).map { $0.joined(separator: ",") }
      try Data(table.joined(separator: "\n").utf8).write(to: folder.appending(path: "images.csv"))
      let text = """
        name: noise
        seed: \(seed)
        model: compact
        epochs: 1
        batch_size: 4
        trials_per_arm: 3
        arms: [{name: plain}]
        experiments: [{name: noise, data: {table: images.csv\(data)}}]
        """
      return try StudyFile.parse(text: text, name: "noise.yaml", directory: folder).trials()[2]
    }
  }

  private let sandbox = FeatureSandbox()
  private let folder: TrialDirectory

  init() throws {
    folder = try TrialDirectory()
  }

  private func writeImages() throws {
    var random = RandomGenerator(seed: 1)
    for image in 0..<Description.imageCount {
      let pixels = (0..<32 * 32).map { _ in UInt8(random.uniform(below: 256)) }
      try PNGWriter.encode(pixels, width: 32, height: 32, as: .gray).write(
        to: folder.url.appending(path: "\(image).png"))
    }
  }

  /// Returns the features of the images of all splits by their names, and the number of batches that were computed.
  private func features(
    of trial: Trial, _ sets: ImageSets, from cache: FeatureCache
  ) throws -> (byName: [String: [Float]], batchCount: Int) {
    let network = trial.network
    let parameters = network.initialParameters(seed: 5)
    var byName: [String: [Float]] = [:]
    var batchCount = 0
    for split in DatasetSplit.allCases {
      let features = try cache.features(of: split, in: sets, network: network, parameters: parameters, isShared: true) {
        _ in batchCount += 1
      }
      try #require(features.count == sets[split].count)
      for (index, name) in sets[split].names.enumerated() {
        byName[name] = try features.tensor([index]).array
      }
    }
    return (byName, batchCount)
  }

  @Test func `other labels, patients, groups and splits find the same features`() throws {
    try writeImages()
    let first = try Description(name: "first").trial(in: folder.url)
    let firstSets = try ImageSets(ImageSets.Source(of: first))
    let expected = try features(of: first, firstSets, from: sandbox.cache())
    #expect(expected.batchCount == 5 && Set(expected.byName.values).count == Description.imageCount)

    let splits = ["training", "training", "validation", "test"]
    let descriptions = [
      Description(name: "labels", label: { ["x", "y", "z"][$0 % 3] }),
      Description(name: "patients", columns: ["patient": { "p\($0 % 24)" }]),
      // A trial leaves counterexamples out of its training images, whereas `masks` needs all images of each split.
      Description(name: "groups", columns: ["group": { CounterexampleGroup.names[min($0 / 4 % 3, 1)] }]),
      Description(name: "splits", columns: ["split": { splits[$0 / 4 % 4] }]),
      Description(name: "folds", data: ", split: {folds: 3}"),
      Description(name: "oversample", data: ", balance: oversample"),
      Description(name: "undersample", data: ", balance: undersample"),
      Description(name: "seed", seed: 2),
      Description(name: "rows", rows: (0..<Description.imageCount).reversed()),
    ]
    for description in descriptions {
      let name = description.name
      let trial = try description.trial(in: folder.url)
      let sets = try ImageSets(ImageSets.Source(of: trial))
      #expect(sets.digest != firstSets.digest || ["rows", "groups"].contains(name), "\(name)")
      let stored = try features(of: trial, sets, from: sandbox.cache())
      let computed = try features(of: trial, sets, from: FeatureCache(directory: nil))
      #expect(stored.batchCount == 0 && computed.batchCount == 5, "\(name)")
      #expect((stored.byName.count < Description.imageCount) == (name == "undersample"), "\(name)")
      let areEqual =
        stored.byName == computed.byName && stored.byName.allSatisfy { expected.byName[$0.key] == $0.value }
      #expect(areEqual, "\(name)")
    }
  }

  /// It shares a batch with other images, so that a trial with the same digest would be rounded differently.
  @Test func `image that balancing omits is part of the digest`() {
    let images = TrainingSamples.images.training
    let used = images.subset(0..<2)
    let sets = [2, 3].map { ImageSets(training: used, validation: used, test: used, omitted: images.subset([$0])) }
    #expect(sets[0].digest != sets[1].digest)
    #expect(sets[0].distinctImages.digest != sets[1].distinctImages.digest)
    #expect(sets[0].distinctImages.count == 3 && sets[0].distinctImages.indices.count == 6)
  }

  /// The first six sample images, with other classes or without the mask of the first one.
  private static func samples(classShift: Int = 0, hasAllMasks: Bool = true) -> ImageDataset {
    let images = TrainingSamples.images.training
    let changed = ImageDataset(
      format: images.format, intensities: images.intensities, masks: [UInt8](images.masks),
      classIndices: images.classIndices.map { ($0 + classShift) % 4 },
      hasMask: (0..<images.count).map { $0 > 0 || hasAllMasks })
    return changed.subset(0..<6)
  }

  /// Returns the features of four versions of the images after background exchange, and the number of computed batches.
  private func exchangedFeatures(
    of images: ImageDataset, fraction: Double = 1, from cache: FeatureCache
  ) throws -> (rows: [[Float]], batchCount: Int) {
    var settings = MitigationSettings(.backgroundExchange)
    settings.weight = fraction
    var arm = TrainingSamples.arm(trainedLayers: .head)
    arm.settings.mitigation = settings
    var batchCount = 0
    let features = try cache.featuresOfChangedImages(
      for: TrainingSamples.trial(arm, weights: WeightsFile(path: "shared", digest: "")),
      in: TrialImages(ImageSets(training: images, validation: images, test: images)), network: .compact,
      parameters: Network.compact.initialParameters(seed: 5)
    ) { _ in batchCount += 1 }
    return (try (0..<features.count).map { try features.tensor([$0]).array }, batchCount)
  }

  @Test func `changed images depend on masks, and not on labels or the order`() throws {
    let first = try exchangedFeatures(of: Self.samples(), from: sandbox.cache())
    try #require(first.batchCount == 3 && first.rows.count == 24)
    let others = Self.samples(classShift: 1).subset((0..<6).reversed())
    let expected: [[Float]] = stride(from: 0, to: 24, by: 6).flatMap { first.rows.dropFirst($0).prefix(6).reversed() }
    for (cache, batchCount) in [(sandbox.cache(), 0), (FeatureCache(directory: nil), 3)] {
      let found = try exchangedFeatures(of: others, from: cache)
      let areEqual = found.rows == expected
      #expect(areEqual && found.batchCount == batchCount)
    }
    #expect(try exchangedFeatures(of: Self.samples(hasAllMasks: false), from: sandbox.cache()).batchCount == 3)
  }

  @Test func `each changed image belongs to its original`() throws {
    let images = Self.samples()
    // No image is changed.
    let rows = try exchangedFeatures(of: images, fraction: 1e-12, from: FeatureCache(directory: nil)).rows
    let request = FeatureRequest(images: ImageSets(training: images, validation: images, test: images))
    let features = try request.features(from: FeatureCache(directory: nil))
    let originals = try (0..<6).map { try features.tensor([$0]).array }

    func distance(_ first: [Float], _ second: [Float]) -> Float {
      zip(first, second).map(-).map(abs).reduce(0, +)
    }

    #expect(rows.count == 24)
    for (index, row) in rows.enumerated() {
      let distances: [Float] = originals.map { distance($0, row) }
      #expect(distances.min() == distances[index % 6] && distances.min() != distances.max(), "\(index)")
    }
  }
}
