import Autodiff
import Images
import Kernels
import Mitigations
import Models
import Studies

/// The images of an experiment. Counterexamples are only among the test images.
@dynamicMemberLookup
package struct TrialImages: Sendable {
  let sets: ImageSets

  /// The same sets with all slices of the validation volumes, on which decisions on patients are calibrated.
  let withWholeVolumes: ImageSets

  /// See `RetrainableModel.counterexamples`.
  let counterexamples: ImageSets?

  /// The `ImageSets.digest` of the images.
  package let digest: String

  /// The regions of images without a mask, by the `MitigationSettings.maskFraction` that they complete.
  var predictedRegions: [Double: PredictedRegions] = [:]

  let maskCache = MitigationMasks.Cache()

  package init(_ sets: ImageSets) {
    self.init(sets, separated: sets.separatingCounterexamples.map { ($0, $1) })
  }

  private init(_ sets: ImageSets, separated: (heldOut: ImageSets, others: ImageSets)?) {
    withWholeVolumes = separated?.others ?? sets
    self.sets = withWholeVolumes.withoutUnselectedSlices
    counterexamples = separated?.heldOut
    digest = sets.digest
  }

  private init(_ sets: ImageSets, counterexamples: ImageSets?) {
    self.sets = sets
    withWholeVolumes = sets
    self.counterexamples = counterexamples
    digest = sets.digest
  }

  /// Returns the images with half of the validation patients as counterexamples, if they have groups.
  func halvingValidation(seed: UInt64) -> TrialImages {
    guard sets.training.format.hasGroupColumn else { return self }
    return TrialImages(withWholeVolumes, separated: withWholeVolumes.halvingValidation(seed: seed))
  }

  /// Returns the same selections of changed images; see `ImageSets.selected(from:)`.
  func selected(from other: ImageSets) -> TrialImages {
    TrialImages(sets.selected(from: other), counterexamples: counterexamples?.selected(from: other))
  }

  /// Returns another selection from the same dataset, from which no counterexamples are separated.
  func replacingSets(by sets: ImageSets) -> TrialImages {
    var images = TrialImages(sets.withoutUnselectedSlices, counterexamples: nil)
    images.predictedRegions = predictedRegions
    return images
  }

  /// Returns the masks that a mitigation uses for the training images.
  /// - Parameter seed: the seed of the experiment's images.
  package func masks(for mitigation: MitigationSettings, seed: UInt64) -> MitigationMasks {
    // Regions may have been predicted for another mitigation of the arm, which must not change the masks of this one.
    let predicted = mitigation.takesPredictedRegions ? predictedRegions[mitigation.maskFraction] : nil
    return MitigationMasks(
      mitigation.mask, ofTrainingImagesIn: sets, fraction: mitigation.maskFraction,
      negatives: mitigation.type.negativeMask, predicted: predicted, concepts: mitigation.ignored?.concepts, seed: seed,
      cache: maskCache)
  }

  package subscript<Value>(dynamicMember path: KeyPath<ImageSets, Value>) -> Value { sets[keyPath: path] }
}

extension ImageDataset {
  /// The images as input of a network: batch x height x width x channels, from -1 (black) to 1 (white).
  package func tensor(_ indices: some Collection<Int>, channels: Int) -> Tensor {
    Tensor(
      [indices.count, format.height, format.width, channels], indices.flatMap { pixels(of: $0, channels: channels) })
  }

  /// Returns the same as `tensor`, without using the device.
  func load(_ indices: [Int], channels: Int) -> PendingTensor {
    PendingTensor(stacking: indices.count, of: [format.height, format.width, channels]) {
      pixels(of: indices[$0], channels: channels)
    }
  }
}
