import DatasetSources
import Evaluation
import Foundation
import Images
import Mitigations
import Studies
import StudyTestKit
import Testing
import Training
import TrialResults
import TrialTestKit

/// Stripes distinguish the classes, and the brightness as well. In counterexamples, the brightness is that of the other
/// class.
@Suite struct LastLayerRetrainingTests {
  private static let sets: ImageSets = {
    let count = 96
    let size = 32 * 32
    let format = ImageFormat(
      height: 32, width: 32, classes: ["dark", "bright"], segments: [], groups: CounterexampleGroup.names)
    let groups = (0..<count).map { $0 % 8 < 2 ? 0 : 1 }
    var bytes: [UInt8] = []
    for image in 0..<count {
      let isBright = (image % 2 == 1) == (groups[image] == 1)
      bytes += (0..<size).map { pixel in
        let stripe = image % 2 == 1 && pixel % 4 < 2 ? 24 : 0
        return UInt8((isBright ? 190 : 20) + stripe + (pixel * 7 + image) % 31)
      }
    }
    // All images without a mask share a mask of zeros.
    let file = Data(bytes) + Data(count: size)

    func images(_ range: Range<Int>) -> ImageDataset {
      ImageDataset(
        format: format, file: file,
        metadata: SplitMetadata(
          intensityPositions: range.map { $0 * size }, maskPositions: range.map { _ in count * size },
          classIndices: range.map { $0 % 2 }, hasMask: range.map { _ in false }, names: range.map { "\($0)" },
          groupIndices: range.map { groups[$0] }))
    }

    return ImageSets(training: images(0..<48), validation: images(48..<72), test: images(72..<96))
  }()

  private func train(_ layers: TrainableLayers, _ mitigation: MitigationSettings?) throws -> TrialResult {
    let arm = TrainingSamples.arm(trainedLayers: layers, epochs: 20)
    var trial = TrainingSamples.trial(arm, learningRate: layers == .head ? 1e-2 : 1e-3)
    trial.settings.mitigation = mitigation
    trial.experiment.images = ImageCounts(training: 48, validation: 24, test: 24)
    trial.experiment.source = .custom(
      CustomDataset(
        settings: DatasetSettings(source: .files(.folder("images"))), seed: 1, format: Self.sets.training.format,
        counts: trial.experiment.images, digest: ""))
    let directory = try TrialDirectory()
    return try TrialTrainer(trial: trial, images: TrialImages(Self.sets), directory: directory.url).run()
  }

  @Test(arguments: [TrainableLayers.head, .all])
  func `retrained last layer does not follow the shortcut`(layers: TrainableLayers) throws {
    let baseline = try train(layers, nil)
    // Counterexamples among the training images would prevent this.
    #expect(baseline.epochs.last?.trainingAccuracy == 1 && baseline.epochs.last?.validationAccuracy == 1)
    let misled = try #require(baseline.test?.accuracies(byGroupOf: Self.sets.test))
    #expect(["dark counterexamples", "bright counterexamples"].contains { misled[$0] ?? 1 < 0.5 }, "\(misled)")
    let mitigation = MitigationSettings(
      type: .lastLayerRetraining, method: .hirescam, targetClass: .trueClass, weight: 1)
    let retrained = try train(layers, mitigation)
    #expect(retrained.epochs.map(\.trainingLoss) == baseline.epochs.map(\.trainingLoss))
    let accuracies = try #require(retrained.test?.accuracies(byGroupOf: Self.sets.test))
    // Counterexamples alone would teach the reversed shortcut, and spoil the accuracy on original images.
    #expect(accuracies != misled)
    // If all layers were trained, they may have forgotten the stripes.
    if layers == .head { #expect(accuracies.values.allSatisfy { $0 > 0.7 }, "\(accuracies)") }
  }
}
