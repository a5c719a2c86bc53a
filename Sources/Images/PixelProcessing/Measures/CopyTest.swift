import DatasetSources
import Images
import Parallelism
import Processes

/// Decides whether two images of one size show the same: as changed copies, or as neighboring frames of a video.
struct CopyTest: Sendable {
  /// The correlation of details in most parts of similar images. It is usually 0.8 to 1 for copies that were cropped by
  /// at most 10 % of each side, and below 0.4 for different objects in the same position, as in chest X-rays.
  static let minCorrelation: Float = 0.6

  /// The correlation from which images count as copies if the dataset assigns them to different classes or patients. Of
  /// many aligned X-rays, some pairs exceed `minCorrelation` by chance. It applies to reoriented images too, which have
  /// seven more chances.
  static let minContradictingCorrelation: Float = 0.8

  /// The minimum side of an image whose details are compared, in pixels. Smaller images have too few: many handwritten
  /// digits would be similar.
  private static let minSide = 40

  let descriptors: ImageDescriptors
  private let side: Int
  let image: @Sendable (Int) -> GrayImage
  private let knowsDrawings: Bool

  /// Some arbitrary images, which show what all have in common.
  private let references: [Int]

  /// - Parameter knowsDrawings: `false` to compare them like other images, as before version 6.
  init(count: Int, size: PixelSize, knowsDrawings: Bool = true, image: @escaping @Sendable (Int) -> GrayImage) {
    descriptors = ImageDescriptors(count: count) { Thumbnail(gray: image($0).pixels, size: size) }
    self.knowsDrawings = knowsDrawings
    references = Array(0..<count).evenlySpacedSample(of: 8)
    side = min(size.rows, size.columns)
    self.image = image
  }

  var hasDetails: Bool { side >= Self.minSide }

  func thumbnail(of index: Int) -> Thumbnail {
    guard descriptors.thumbnails.isEmpty else { return descriptors.thumbnails[index] }
    let gray = image(index)
    return Thumbnail(gray: gray.pixels, size: gray.size)
  }

  /// Returns whether a reoriented image has the pixels of another one, apart from compression and resizing. This needs
  /// no details, and so works for small and for blurred images.
  func isNearlyEqual(_ index: Int, _ reorientation: Reorientation, to other: Int) -> Bool {
    guard descriptors.haveEqualLevels(index, reorientation, other, side: side) else { return false }
    let (first, second) = (thumbnail(of: index).reoriented(reorientation), thumbnail(of: other))
    return first.hasNearlyThePixels(of: second)
      && DetailMatch(first.pixels, second.pixels).map { areOtherDrawings(index, other, $0) } != true
  }

  /// Returns whether two images that mostly match are drawings that differ somewhere. In other images, that would be an
  /// annotation, or the next frame of a video.
  private func areOtherDrawings(_ first: Int, _ second: Int, _ match: DetailMatch) -> Bool {
    knowsDrawings && !match.isUniform && [first, second].contains { hasCommonGround($0) || image($0).isDrawing }
  }

  /// Returns whether an image shares most details with three of eight arbitrary others, as on millimeter paper.
  private func hasCommonGround(_ index: Int) -> Bool {
    let own = thumbnail(of: index).pixels
    let others = references.filter { $0 != index }
    return others.count { DetailMatch(own, thumbnail(of: $0).pixels)?.correlation ?? 0 >= Self.minCorrelation } >= 3
  }

  /// Returns whether the details of two images, or of parts of them, are those of copies.
  /// - Parameter isSpecific: returns whether details that correlate belong to these two images alone.
  func haveSameDetails(
    _ first: (image: Int, part: Thumbnail), _ second: (image: Int, part: Thumbnail),
    minCorrelation: Float = minContradictingCorrelation, isSpecific: (DetailMatch) -> Bool = \.isSpecific
  ) -> Bool {
    guard let match = first.part.details(alignedWith: second.part), match.correlation >= minCorrelation,
      isSpecific(match)
    else { return false }
    return !areOtherDrawings(first.image, second.image, match)
  }

  /// Returns the originals of each image that shows a large part of them, at any position, angle and magnification.
  /// - Parameter mayBeOriginal: see `LandmarkSearch`.
  func originalsOfAugmentedImages(mayBeOriginal: @Sendable (Int, Int) -> Bool) -> [[Int]] {
    let count = descriptors.whole.count
    guard hasDetails else { return Array(repeating: [], count: count) }
    let search = LandmarkSearch(count: count, image: image, mayBeOriginal: mayBeOriginal)
    return concurrentMap(count, threads: AvailableCores.count) { index in
      search.originals(of: index).filter { other, pose in
        // The details are compared along the axes of the more magnified image, in which a crop may have stretched it.
        return pose.scale < 1 ? overlaps(index, other, at: pose) : overlaps(other, index, at: pose.inverse)
      }.map(\.image)
    }
  }

  /// Returns whether two images have the same details in a disc that lies in both, and so has no padded corners.
  /// - Parameter pose: the map from positions in the first image to those in the second.
  private func overlaps(_ first: Int, _ second: Int, at pose: Pose) -> Bool {
    let images = [image(first), image(second)]
    let inverse = pose.inverse
    let discs = [0, 0.25, 0.5, 0.75, 1].map { (weight: Float) in
      let center = weight * inverse.origin
      let margins = zip(images, [center, pose[center]]).map { min($0.extent.x - abs($1.x), $0.extent.y - abs($1.y)) }
      return (center: center, radius: min(margins[0], margins[1] / pose.scale))
    }
    guard let disc = discs.max(by: { $0.radius < $1.radius }), disc.radius > images[0].extent.min() / 2 else {
      return false
    }
    let position = { (point: SIMD2<Float>) in disc.center + point * disc.radius / Float(2).squareRoot() }
    return haveSameDetails(
      (second, images[1].square { pose[position($0)] }), (first, images[0].square(at: position)),
      isSpecific: \.isSpecificAfterSearch)
  }

  /// Returns the number of `others` that have the coarse gray levels of an image.
  func countAlike(_ index: Int, among others: [Int]) -> Int {
    others.count { descriptors.haveEqualLevels(index, .identity, $0, side: side) }
  }
}

extension ImageDataset {
  /// Returns for each image the index of one of `originals` that it is a copy of, perhaps resized, compressed
  /// or augmented; `nil` if there is none. Blank images do not count as copies.
  package func copies(of originals: ImageDataset) -> [Int?] {
    guard originals.count > 0 else { return Array(repeating: nil, count: count) }
    let exact = Dictionary((0..<originals.count).map { (originals.fingerprint(of: $0), $0) }) { first, _ in first }
    let known = Array(0..<originals.count)
    let size = PixelSize(rows: format.height, columns: format.width)
    let test = CopyTest(count: known.count + count, size: size) {
      $0 < known.count ? GrayImage(originals, $0) : GrayImage(self, $0 - known.count)
    }
    let buckets = ImageDescriptors.Buckets(Array(test.descriptors.whole[..<known.count]))
    let knownByClass = Dictionary(grouping: known) { originals.classIndices[$0] }

    @Sendable func isCopy(_ image: Int, _ reorientation: Reorientation, of original: Int) -> Bool {
      let alike = knownByClass[originals.classIndices[original], default: []]
      // If most images of a class are nearly equal, that says nothing about copies.
      if test.isNearlyEqual(image, reorientation, to: original),
        test.countAlike(original, among: alike) <= max(alike.count / 2, 1)
      {
        return true
      }
      guard test.hasDetails else { return false }
      return test.haveSameDetails(
        (image, test.thumbnail(of: image).reoriented(reorientation)), (original, test.thumbnail(of: original)))
    }

    let augmented = test.originalsOfAugmentedImages { $0 >= known.count && $1 < known.count }
    return concurrentMap(count, threads: AvailableCores.count) { index -> Int? in
      guard !isBlank(index) else { return nil }
      if let original = exact[fingerprint(of: index)] { return original }
      for reorientation in Reorientation.all {
        let candidates = test.descriptors.candidates(for: known.count + index, reorientation) {
          reorientation.movesPixels ? buckets.members(nearestTo: $0) : known
        }
        if let original = candidates.first(where: { isCopy(known.count + index, reorientation, of: $0) }) {
          return original
        }
      }
      return augmented[known.count + index].first
    }
  }

  /// Returns whether all pixels of an image are equal, as in the outer slices of many volumes.
  package func isBlank(_ index: Int) -> Bool {
    let bytes = bytes(of: index)
    return bytes.allSatisfy { $0 == bytes[0] }
  }
}
