import Autodiff
import Images
import Mitigations
import Networks
import Parallelism
import Randomness
import Studies
import Testing
import Training
import TrialTestKit

@Suite struct DataLoaderTests {
  /// Returns the pixels and the masks of each batch of an epoch, from a new loader.
  private func batches(threads: Int, mask: MaskKind, epoch: Int = 0, from first: Int = 0) throws -> [[Float]] {
    var trial = TrainingSamples.trial(TrainingSamples.arm(batch: 2))
    trial.settings.augmentation = Augmentation(flips: [.horizontal], shift: 0.1, rotation: 10, noise: 0.1)
    trial.settings.mitigations = [MitigationSettings(.energy), MitigationSettings(.backgroundExchange)]
    trial.settings.mitigations[0].mask = mask
    let images = TrainingSamples.images
    let network = trial.networkForTraining
    let geometry = try #require(network.mapGeometry(ofLayer: network.attributionLayers[0]))
    var loader = DataLoader(trial: trial, network: network, images: images, input: ModelInput(images.training))
    loader.prefetcher = Prefetcher(threads: threads)
    var random = RandomGenerator(seed: 1)
    var batches: [[Float]] = []
    try loader.forEachBatch(loader.shuffledIndices(using: &random)[first..<6], epoch: epoch) { _, batch in
      guard case .pixels(let pixels) = batch.input else { return }
      let masks = batch.mitigations[0].masks
      batches.append(pixels.array + masks.penalties(geometry).array + masks.regionFractions(geometry).array)
    }
    return batches
  }

  @Test(arguments: [MaskKind.inside, .otherImage])
  func `batches depend on the epoch, but not on the threads or on earlier batches`(mask: MaskKind) throws {
    let expected = try batches(threads: 0, mask: mask)
    #expect(expected.count == 6)
    #expect(try batches(threads: 3, mask: mask) == expected)
    #expect(try batches(threads: 1, mask: mask, from: 4) == Array(expected[4...]))
    #expect(try batches(threads: 0, mask: mask, epoch: 1, from: 5) != [expected[5]])
  }
}
