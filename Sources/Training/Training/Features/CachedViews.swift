import Autodiff
import Files
import Foundation
import Images
import Kernels
import Models
import Networks
import Studies

/// The changed images of trials with the plan `FeaturePlan.cachedViews`.
enum CachedViews {
  /// The number of changed versions of each training image. Large datasets need fewer.
  static func storedVersionCount(imageCount: Int) -> Int {
    min(max(6000 / max(imageCount, 1), 1), 4)
  }

  /// The changed versions of the images, and the indices of those for this trial. They are the same for all trials of
  /// an arm, and so include all images in a cross-validation.
  ///
  /// The images are sorted by their contents before they are changed, so that labels and the order of the dataset do
  /// not affect the random choices. The split or the folds do: they say which images may be mixed. The folds follow
  /// each other, so that the contents of the test fold do not affect the choices in another one.
  static func changedImages(
    for trial: Trial, network: Network, images: TrialImages
  ) -> (source: FeatureSource, indices: [Int]) {
    let sets = images.sets
    var sharedTrial = trial
    sharedTrial.seed = trial.imageSeed
    let ownPositions = sets.positions(of: .training)
    // Mitigations act differently if no image has a mask, which the masks of the test fold must not change.
    let isShared = trial.fold != nil && (sets.training.format.segments.isEmpty || sets.training.hasMask.contains(true))
    let positions = isShared ? DatasetSplit.allCases.flatMap(sets.original.positions(of:)) : ownPositions
    let sorted = positions.map { (position: $0, key: contentKey(ofImageAt: $0, in: sets)) }.sorted { $0.key < $1.key }
    let sources = images.replacingSets(by: sets.training(on: sorted.map(\.position)))
    let loader = DataLoader(
      trial: sharedTrial, network: network, images: sources, input: ModelInput(sources.training))
    let training = sources.training
    let versions = storedVersionCount(imageCount: training.count)
    var format = training.format
    format.classes = []
    format.groups = nil
    var hash = BLAKE2b()
    // The format and the settings of a valid trial can be encoded.
    hash.update((try? JSONEncoder.stable.encode(format)) ?? Data())
    hash.update((try? JSONEncoder.stable.encode(trial.settings.mitigationsExceptLogitOffsets)) ?? Data())
    hash.update(sorted.map(\.key).joined(separator: "\n"))
    // With a `mask_fraction`, the split decides which masks are used.
    hash.update(Data(loader.mitigations.flatMap(\.masks.isUsed).map { $0 ? 1 : 0 }))
    hash.update(images.predictedRegions.values.map(\.digest).sorted().joined())
    let source = FeatureSource(
      name: "changed \(hash.hexDigest) \(trial.imageSeed) \(versions)", imageCount: versions * training.count
    ) { indices in
      PendingTensor(stacking: indices.count, of: network.inputShape) { position in
        let (version, image) = indices[position].quotientAndRemainder(dividingBy: training.count)
        return loader.changedPixels(of: image, epoch: version)
      }
    }
    let indexByPosition = Dictionary(sorted.enumerated().map { ($1.position, $0) }) { first, _ in first }
    let ownIndices = ownPositions.compactMap { indexByPosition[$0] }
    return (source, (0..<versions).flatMap { version in ownIndices.map { $0 + version * training.count } })
  }

  /// Returns a text that identifies all that mitigations use of an image: its fold, its pixels and its mask.
  private static func contentKey(ofImageAt position: Int, in sets: ImageSets) -> String {
    let image = sets.image(at: position)
    let mask = blake2b(Data(image.mask(of: 0)))
    return
      "\(image.fold(of: 0)) \(image.fingerprint(of: 0)) \(image.hasMask[0]) \(mask)\(image.isBackground(0) ? "-" : "")"
  }
}
