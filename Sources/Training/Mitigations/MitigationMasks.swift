import Attribution
import Images
import Models
import Networks
import Randomness
import Synchronization

/// The masks that the mitigation uses for the training images, in the resolution of the attribution map. The penalty of
/// a cell of the map is the fraction of its area outside the mask, 0...1.
///
/// An image without a mask gets its predicted region instead, if it has one.
package struct MitigationMasks: Sendable {
  private let kind: MaskKind

  /// The training images. In all members, `image` is an index of these.
  package let images: ImageDataset

  private let cache: Cache

  let requests = BatchMasks.Requests()

  /// The seed of the experiment's images.
  private let imageSeed: UInt64

  /// The seed for the random choices of this kind of mask.
  private let seed: UInt64

  /// The image whose mask each image gets with `MaskKind.otherImage`.
  private let shuffledSources: [Int]

  /// The image whose mask each negative one gets with `NegativeMask.borrowed`.
  private let maskDonors: [Int: Int]

  /// The predicted map of each image, or `nil` if it has none; empty if no image has one.
  private let predictedMaps: [RegionMap?]

  /// Identifies the predicted and the borrowed regions.
  private let regionDigest: String

  /// Whether each image has a mask that is used, or a predicted region.
  package let isUsed: [Bool]

  /// The indices of these images.
  private let imagesWithMask: [Int]

  // These lists of images are grouped by fold. An image is mixed only with images of its own fold, so that the result
  // suits all models of a cross-validation.
  private let imagesWithMaskByFold: [Int: [Int]]
  private let imagesWithIrrelevantRegion: [Int: [Int]]
  private let imagesWithoutIrrelevantRegion: [Int: [Int]]
  private let allImages: [Int: [Int]]

  /// The values that are computed per image, keyed by all other inputs that they depend on. All trials of an experiment
  /// share one cache.
  package final class Cache: Sendable {
    fileprivate let penalties = Mutex<[PenaltyKey: [Int: [Float]]]>([:])
    fileprivate let appearances = Mutex<[String: Appearance]>([:])

    package init() {}
  }

  fileprivate struct PenaltyKey: Hashable {
    let kind: MaskKind
    let seed: UInt64
    let regionDigest: String
    let geometry: MapGeometry
  }

  /// The maximum number of cells that are cached. Larger maps are computed again for each step.
  private static let maxCachedCells = 16_000_000

  /// - Parameters:
  ///   - fraction: the fraction of the masks that are used. A larger one includes the masks of a smaller one.
  ///   - predicted: the predicted regions of the dataset.
  ///   - concepts: those whose regions take the place of the masks; `nil` for none.
  package init(
    _ kind: MaskKind, ofTrainingImagesIn sets: ImageSets, fraction: Double, negatives: NegativeMask,
    predicted: PredictedRegions?, concepts: Concepts? = nil, seed: UInt64,
    cache: Cache
  ) {
    let images = concepts?.marking(sets.training) ?? sets.training
    let positions = sets.positions(of: .training)
    self.kind = kind
    self.images = images
    self.cache = cache
    imageSeed = seed
    self.seed = RandomGenerator.derive(seed, "masks", kind.rawValue)
    shuffledSources = Self.shuffledSources(of: images, seed: self.seed)
    let maps = predicted.map { regions in positions.map { regions[$0] } } ?? []
    predictedMaps = maps
    regionDigest = "\(predicted?.digest ?? "") \(negatives) \(concepts?.all.map(\.number) ?? [])"

    func isPredicted(_ image: Int) -> Bool {
      !maps.isEmpty && maps[image] != nil
    }

    // The masks are sampled from the whole dataset, so that all folds and the localizer use the same ones.
    let isSampled = sets.usedMasks(fraction: fraction, seed: seed)
    let isMasked = positions.indices.map {
      (images.hasMask[$0] && (concepts != nil || isSampled[positions[$0]])) || isPredicted($0)
    }
    let maskDonors = negatives == .borrowed ? images.randomMaskDonors(seed: self.seed) : [:]
    let hasAny = isMasked.contains(true)
    let isUsed = isMasked.indices.map { image in
      let isEmpty = negatives == .empty || (negatives == .emptyInSample && isSampled[positions[image]])
      return isMasked[maskDonors[image] ?? image] || (hasAny && isEmpty && images.isBackground(image))
    }
    self.maskDonors = maskDonors
    self.isUsed = isUsed
    imagesWithMask = isUsed.indices.filter { isUsed[$0] }
    let fold = images.fold(of:)
    imagesWithMaskByFold = Dictionary(grouping: imagesWithMask, by: fold)
    imagesWithIrrelevantRegion = imagesWithMaskByFold.mapValues { members in
      members.filter { isPredicted($0) || images.hasIrrelevantPixels($0) }
    }
    let marked = Set(imagesWithIrrelevantRegion.values.joined())
    imagesWithoutIrrelevantRegion = Dictionary(grouping: isUsed.indices.filter { !marked.contains($0) }, by: fold)
    allImages = Dictionary(grouping: isUsed.indices, by: fold)
  }

  package var hasPredictedRegions: Bool { !predictedMaps.isEmpty }

  /// Returns some images, whose masks are their predicted regions if they have any.
  package func maskedImages(_ indices: [Int]) -> ImageDataset {
    guard hasPredictedRegions else { return images.subset(indices) }
    let regions = indices.map { predictedMaps[$0].map { RegionMap.likeliestRegion(in: $0.probabilities) } }
    return images.subset(indices, marking: regions)
  }

  /// Whether any image has a mask that is used.
  package var hasMasks: Bool { !imagesWithMask.isEmpty }

  /// Whether masks divide images into a relevant and an irrelevant region.
  var dividesImages: Bool { hasMasks && kind != .whole }

  /// Assigns each image the mask of the next one in a random cycle through its fold, so that no image gets its own.
  private static func shuffledSources(of images: ImageDataset, seed: UInt64) -> [Int] {
    var generator = RandomGenerator(seed: seed)
    var sources = [Int](repeating: 0, count: images.count)
    for cycle in Dictionary(grouping: generator.permutation(of: images.count), by: images.fold(of:)).values {
      for (position, image) in cycle.enumerated() {
        sources[image] = cycle[(position + 1) % cycle.count]
      }
    }
    return sources
  }

  /// The training images whose masks the images of a batch get: their own, unless they are shuffled or borrowed.
  package func sources(of batch: [Int]) -> [Int] {
    (kind == .otherImage ? batch.map { shuffledSources[$0] } : batch).map { maskDonors[$0] ?? $0 }
  }

  /// - Parameter augmented: the images whose masks are used (see `sources`), augmented.
  package func masks(of batch: [Int], augmented: ImageDataset? = nil) -> BatchMasks {
    var hasMask: [Bool]?
    // A mask of the whole image needs no annotation, so that all images have one.
    if kind != .whole {
      // Augmentation may move a mask out of the image.
      let isMasked = sources(of: batch).enumerated().map { position, source in
        isUsed[source] && (augmented?.hasMask[position] != false || images.isBackground(source))
      }
      if isMasked.contains(false) { hasMask = isMasked }
    }
    return BatchMasks(masks: self, indices: batch, augmented: augmented, hasMask: hasMask)
  }

  /// Whether each pixel of a training image is irrelevant according to the mask that the loss uses.
  package func irrelevantPixels(of image: Int) -> [Bool] {
    irrelevantPixels(maskOf: 0, in: maskedImages(sources(of: [image])), for: image)
  }

  /// Soft masks are thresholded at 0.5, since a pixel has to be either relevant or not.
  func irrelevantPixels(maskOf source: Int, in dataset: ImageDataset, for image: Int) -> [Bool] {
    penalties(maskOf: source, in: dataset, for: image, dataset.format.pixelGeometry).map { $0 > 0.5 }
  }

  /// A random other image, with a mask if any has one; `nil` if there is none.
  func randomImage(otherThan image: Int, _ random: inout RandomGenerator) -> Int? {
    let candidates = (hasMasks ? imagesWithMaskByFold : allImages)[images.fold(of: image)] ?? []
    guard candidates.contains(where: { $0 != image }) else { return nil }
    while true {
      let other = candidates[random.uniform(below: candidates.count)]
      if other != image { return other }
    }
  }

  func randomImageWithIrrelevantRegion(like image: Int, _ random: inout RandomGenerator) -> Int? {
    let candidates = imagesWithIrrelevantRegion[images.fold(of: image)] ?? []
    return candidates.isEmpty ? nil : candidates[random.uniform(below: candidates.count)]
  }

  /// A random image of the same fold without an irrelevant region or, if all have one, any other.
  func randomImageWithoutArtifact(like image: Int, _ random: inout RandomGenerator) -> Int? {
    let candidates = imagesWithoutIrrelevantRegion[images.fold(of: image)] ?? []
    return candidates.isEmpty
      ? randomImage(otherThan: image, &random) : candidates[random.uniform(below: candidates.count)]
  }

  /// The squared distance between an image and its copy with another irrelevant region, averaged over images.
  ///
  /// To first order, an exchange of regions changes a logit by at most the distance times the norm of its gradient. The
  /// product of their squares therefore measures the effect independently of the region's size and contrast.
  package func meanSquaredRegionDistance(channels: Int) -> Double {
    let editor = RegionEditor(images.format, channels: channels)
    var random = RandomGenerator(seed: RandomGenerator.derive(imageSeed, "difference"))
    let squaredDistances = imagesWithMask.prefix(Self.maxComparedImages).map { image -> Double in
      guard let other = randomImage(otherThan: image, &random) else { return 0 }
      let pixels = images.pixels(of: image, channels: channels)
      var exchanged = pixels
      editor.exchange(&exchanged, region: irrelevantPixels(of: image), with: region(of: other, channels: channels))
      var sum = 0.0
      for (before, after) in zip(pixels, exchanged) {
        let difference = before - after
        sum += Double(difference * difference)
      }
      return sum
    }
    let mean = squaredDistances.reduce(0, +) / Double(max(1, squaredDistances.count))
    return mean > 0 ? mean : 1
  }

  private static let maxComparedImages = 200

  /// The appearance of an image's relevant region.
  func appearance(of image: Int, channels: Int) -> Appearance {
    let key = "\(kind) \(seed) \(regionDigest) \(channels) \(image)"
    if let cached = cache.appearances.withLock({ $0[key] }) { return cached }
    let (pixels, region) = region(of: image, channels: channels)
    let appearance = ImageDetails(pixels, width: images.format.width, channels: channels, ignoring: region).appearance
    cache.appearances.withLock { $0[key] = appearance }
    return appearance
  }

  /// The pixels and the irrelevant region of an image, for `RegionEditor.exchange`.
  func region(of image: Int, channels: Int) -> (pixels: [Float], region: [Bool]) {
    (images.pixels(of: image, channels: channels), irrelevantPixels(of: image))
  }

  /// The penalty of each map cell of a training image without augmentation.
  func penalties(for image: Int, _ geometry: MapGeometry) -> [Float] {
    let key = PenaltyKey(kind: kind, seed: seed, regionDigest: regionDigest, geometry: geometry)
    if let cached = cache.penalties.withLock({ $0[key]?[image] }) { return cached }
    let cells = penalties(maskOf: 0, in: maskedImages(sources(of: [image])), for: image, geometry)
    if cells.count * images.count <= Self.maxCachedCells {
      cache.penalties.withLock { $0[key, default: [:]][image] = cells }
    }
    return cells
  }

  /// The penalty of each map cell.
  /// - Parameter source: the image of `dataset` whose mask `image` gets.
  func penalties(
    maskOf source: Int, in dataset: ImageDataset, for image: Int, _ geometry: MapGeometry
  ) -> [Float] {
    var cells = fractionsOutside(maskOf: source, in: dataset)
    if geometry != dataset.format.pixelGeometry { cells = AreaDownsampling(geometry).downsample(cells) }
    guard kind == .permuted else { return cells }
    let size = "\(geometry.rows.cellCount) x \(geometry.columns.cellCount)"
    var generator = RandomGenerator(seed: RandomGenerator.derive(seed, size, "\(image)"))
    return generator.permutation(of: cells.count).map { cells[$0] }
  }

  /// Returns, for each pixel, 1 minus its weight in the mask. `MaskKind.permuted` is applied later, since it reorders
  /// cells.
  private func fractionsOutside(maskOf source: Int, in dataset: ImageDataset) -> [Float] {
    let byValue = dataset.format.maskWeights.map { 1 - $0 }
    var outside = dataset.mask(of: source).map { byValue[Int($0)] }
    switch kind {
    case .inside, .otherImage, .permuted: return outside
    // The object excludes the background, which has mask value 0 and is `inside` if masks mark an artifact.
    case .object: return zip(outside, dataset.mask(of: source)).map { $1 == 0 ? 1 : $0 }
    case .whole: return outside.map { _ in 0 }
    case .shifted:
      // The mask is shifted down and to the right, which differs from the opposite direction if a side is odd.
      let rotated = Array(outside.reversed())
      return Array(rotated.shiftedByHalf(width: dataset.format.width).reversed())
    case .half:
      let irrelevant = outside.indices.filter { outside[$0] > 0 }
      for pixel in irrelevant.dropFirst(irrelevant.count / 2) {
        outside[pixel] = 0
      }
      return outside
    }
  }
}

extension ImageFormat {
  fileprivate var pixelGeometry: MapGeometry { MapGeometry(height: height, width: width) }
}
