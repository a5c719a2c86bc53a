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
  private let makeThumbnail: @Sendable (Int) -> Thumbnail

  init(count: Int, size: PixelSize, thumbnail: @escaping @Sendable (Int) -> Thumbnail) {
    descriptors = ImageDescriptors(count: count, thumbnail: thumbnail)
    side = min(size.rows, size.columns)
    makeThumbnail = thumbnail
  }

  var hasDetails: Bool { side >= Self.minSide }

  func thumbnail(of index: Int) -> Thumbnail {
    descriptors.thumbnails.isEmpty ? makeThumbnail(index) : descriptors.thumbnails[index]
  }

  /// Returns whether a reoriented image has the pixels of another one, apart from compression and resizing. This needs
  /// no details, and so works for small and for blurred images.
  func isNearlyEqual(_ index: Int, _ reorientation: Reorientation, to other: Int) -> Bool {
    descriptors.haveEqualLevels(index, reorientation, other, side: side)
      && thumbnail(of: index).reoriented(reorientation).hasNearlyThePixels(of: thumbnail(of: other))
  }

  /// Returns the number of `others` that have the coarse gray levels of an image.
  func countAlike(_ index: Int, among others: [Int]) -> Int {
    others.count { descriptors.haveEqualLevels(index, .identity, $0, side: side) }
  }
}

extension ImageDataset {
  /// Returns for each image the index of one of `originals` that it is a copy of, perhaps resized, compressed,
  /// flipped or rotated; `nil` if there is none. Blank images do not count as copies.
  package func copies(of originals: ImageDataset) -> [Int?] {
    guard originals.count > 0 else { return Array(repeating: nil, count: count) }
    let exact = Dictionary((0..<originals.count).map { (originals.fingerprint(of: $0), $0) }) { first, _ in first }
    let known = Array(0..<originals.count)
    let size = PixelSize(rows: format.height, columns: format.width)
    let test = CopyTest(count: known.count + count, size: size) {
      $0 < known.count ? Thumbnail(originals, $0) : Thumbnail(self, $0 - known.count)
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
      guard test.hasDetails,
        let match = test.thumbnail(of: image).reoriented(reorientation).details(
          alignedWith: test.thumbnail(of: original))
      else { return false }
      return match.correlation >= CopyTest.minContradictingCorrelation && match.isSpecific
    }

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
      return nil
    }
  }

  /// Returns whether all pixels of an image are equal, as in the outer slices of many volumes.
  package func isBlank(_ index: Int) -> Bool {
    let bytes = bytes(of: index)
    return bytes.allSatisfy { $0 == bytes[0] }
  }
}
