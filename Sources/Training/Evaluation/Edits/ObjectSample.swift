import Datasets
import Images
import Mitigations
import Models
import Randomness

/// Some images of a `SwapTest`, one per patient, with the regions of their objects.
struct ObjectSample {
  /// The fraction of an image that an object can cover, so that its background can be seen.
  private static let maxArea = 0.8

  /// The fraction of an image below which a located region is taken for noise. A drawn lesion may be smaller.
  private static let minLocatedArea = 0.01

  /// Of an object that fills its image, only a part is located, and the rest would pass for a shortcut. Such a part
  /// resembles its background: its contrast is below this fraction of the median.
  private static let minRelativeContrast: Float = 0.8

  let images: ImageDataset

  /// Whether each pixel shows the object, for the images that take part.
  private(set) var objects: [Int: [Bool]] = [:]

  /// An image without the finding has no object. In its place, it keeps the region that another image has marked.
  private let maskDonors: [Int: Int]

  /// The usable images of each class that has at least two, with the classes in random order.
  private(set) var imagesByClass: [[Int]] = []

  /// The number of objects to test. The sample has up to twice as many, since some are unusable.
  let objectCount: Int

  private(set) var obstacle: Edit.Obstacle?

  /// The classes take turns, as long as they have objects left.
  /// - Parameter classes: the classes to sample; `nil` for all.
  init(
    of source: SwapTest.Source, center: SwapTest.Center?, classes: [Int]?, objectCount: Int, seed: UInt64,
    _ random: inout RandomGenerator
  )
    throws
  {
    let images = source.images
    self.images = images
    let maskDonors = images.randomMaskDonors(seed: seed)
    self.maskDonors = maskDonors
    // A localizer would find no object in a negative image.
    let locate = maskDonors.isEmpty ? source.locate : nil
    // A patient can have several classes, and images are listed by class.
    let independent = images.imagesByPatient.compactMap { all -> Int? in
      let usable = all.filter { center != nil || locate != nil || images.hasMask[maskDonors[$0] ?? $0] }
      return usable.count > 1 ? usable[random.uniform(below: usable.count)] : usable.first
    }
    let shuffled = random.permutation(of: independent.count).map { independent[$0] }
    let classOrder = classes ?? random.permutation(of: images.format.classes.count)

    /// Returns the images of each class that has at least two.
    func byClass(_ indices: some Sequence<Int>) -> [[Int]] {
      let groups = Dictionary(grouping: indices) { images.classIndices[$0] }
      return classOrder.compactMap { groups[$0] }.filter { $0.count > 1 }
    }

    // Negatives are often twenty times as many, and would decide the result alone.
    let objectCount =
      maskDonors.isEmpty ? objectCount : min(objectCount, 2 * (byClass(shuffled).map(\.count).min() ?? 0))
    self.objectCount = objectCount
    let candidates = Array(ImageOrder.interleaved(Array(byClass(shuffled).prefix(objectCount))).prefix(2 * objectCount))
    var parts: Set<Int> = []
    if let center {
      // Without padding, all images share the memory of one mask.
      let common = center.isPadded ? nil : center.pixels(of: 0, in: images).mask(in: images.format)
      let masks = candidates.map { common ?? center.pixels(of: $0, in: images).mask(in: images.format) }
      objects = Dictionary(uniqueKeysWithValues: zip(candidates, masks))
    } else {
      parts = try findObjects(in: candidates, locate)
    }
    imagesByClass = byClass(candidates.filter { objects[$0] != nil && !parts.contains($0) })
    if 2 * objects.count < candidates.count || imagesByClass.count < 2 {
      obstacle = 2 * objects.count < candidates.count || !parts.isEmpty ? .noObjects : .fewImages
    }
  }

  /// Sets `objects`, and returns the images in which these seem to be only parts.
  private mutating func findObjects(in candidates: [Int], _ locate: SwapTest.Localizer?) throws -> Set<Int> {
    var contrasts: [Int: Float] = [:]
    var unknown: [Int] = []
    for image in candidates {
      // A box contains much of the background.
      let source = maskDonors[image] ?? image
      if images.hasMask[source], locate == nil || MaskBoxes(images.mask(of: image), images.format) == nil {
        objects[image] = images.mask(of: .inside, image: source)
      } else {
        unknown.append(image)
      }
    }
    for range in images.format.batches(of: unknown.count) {
      for (image, object) in zip(unknown[range], try locate?(Array(unknown[range])) ?? []) {
        objects[image] = object.map { RegionMap.likeliestRegion(in: $0.probabilities) }
        contrasts[image] = object?.contrast
      }
    }
    objects = objects.filter { image, object in
      let fraction = Double(object.area) / Double(object.count)
      return fraction > (contrasts[image] == nil ? 0 : Self.minLocatedArea) && fraction <= Self.maxArea
    }
    guard !contrasts.isEmpty else { return [] }
    let median = contrasts.values.sorted()[(contrasts.count - 1) / 2]
    return Set(contrasts.filter { $0.value < Self.minRelativeContrast * median }.keys)
  }
}
