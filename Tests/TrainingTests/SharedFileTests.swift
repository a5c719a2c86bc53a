import Autodiff
import Foundation
import Images
import Mitigations
import Networks
import Studies
import Testing
import Training
import TrialResults
import TrialTestKit

/// What grows with a dataset is in files that workers share, and that change no result.
@Suite struct SharedFileTests {
  private let sandbox = FeatureSandbox()

  /// Trains a model on crops, and returns its digest.
  private func croppedModel(with cache: FeatureCache) throws -> String? {
    var arm = TrainingSamples.light(TrainingSamples.arm(trainedLayers: .head, epochs: 1))
    arm.settings.mitigations = [MitigationSettings(.secondPass)]
    var trial = TrainingSamples.trial(arm, weights: WeightsFile(path: "shared", digest: ""))
    trial.experiment.evaluation = EvaluationPlan(methods: [], slowMethodImages: 0)
    trial.experiment.evaluation.skipsRobustness = true
    let initial = trial.baseNetwork.initialParameters(seed: 5)
    let weights = PretrainedWeights(Dictionary(uniqueKeysWithValues: initial.names.map { ($0, initial[$0]) }))
    return try TrialDirectory().train(trial, pretrained: weights, features: cache).modelDigest
  }

  @Test func `crops are written once whatever the limit, and again if they are damaged`() throws {
    let expected = try #require(try croppedModel(with: FeatureCache(directory: nil)))
    #expect(try croppedModel(with: sandbox.cache(limit: 1)) == expected)
    let file = try #require(sandbox.files(".crops").first)
    let contents = try Data(contentsOf: file)

    // The handle damages the cached file only if the second worker has not replaced it.
    let handle = try FileHandle(forWritingTo: file)
    let second = sandbox.cache()
    #expect(try croppedModel(with: second) == expected)
    let mappings = try FileHandle(forReadingAtPath: "/proc/self/maps")?.readToEnd() ?? Data()
    withExtendedLifetime(second) { #expect(mappings.range(of: Data(file.lastPathComponent.utf8)) != nil) }
    try handle.write(contentsOf: Data(repeating: 7, count: 5000))
    #expect(try Data(contentsOf: file) != contents)

    #expect(try croppedModel(with: sandbox.cache()) == expected)
    #expect(try Data(contentsOf: file) == contents)
  }

  @Test func `large inputs of a head are computed once, also if the features exceed the cache`() throws {
    let layers = ["average 8", "average 4", "conv 1x1x4096", "global average", "dense 2"]
    let network = try Network.sequential("wide", inputShape: [32, 64, 1], layers: layers)
    let parameters = network.initialParameters(seed: 1)
    let count = 250
    let images = ImageDataset(
      format: ImageFormat(height: 32, width: 64, classes: ["a", "b"], segments: []),
      intensities: .uint8((0..<count).flatMap { [UInt8](repeating: UInt8($0), count: 2048) }),
      masks: [UInt8](repeating: 0, count: count * 2048), classIndices: (0..<count).map { $0 % 2 })
    let sets = ImageSets(training: images, validation: images.subset([]), test: images.subset([]))

    func inputs(from cache: FeatureCache) throws -> (values: [Float], batchCount: Int) {
      var batchCount = 0
      let set = try cache.features(
        of: .training, in: sets, network: network, parameters: parameters, isShared: true, forHead: true
      ) { batchCount += $0.description.hasPrefix("last frozen layers") ? 1 : 0 }
      return (try set.tensor([249, 0, 41]).array, batchCount)
    }

    let expected = try inputs(from: FeatureCache(directory: nil)).values
    #expect(try inputs(from: sandbox.cache(limit: 5_000_000)) == (expected, 25))
    #expect(try inputs(from: sandbox.cache(limit: 5_000_000)) == (expected, 0))
  }
}
