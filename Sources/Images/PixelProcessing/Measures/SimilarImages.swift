import DatasetSources
import Dispatch
import Images
import Parallelism
import Processes

/// Finds images that show the same: changed copies, and neighboring frames of a video. Candidates by coarse descriptors
/// are aligned and compared in detail. The correlation is usually 0.8 to 1 for copies that were cropped by at most 10 %
/// of each side, and below 0.4 for different objects in the same position, as in chest X-rays. Each image is
/// also looked for flipped or rotated by right angles, and rotated around its center by any other angle.
package struct SimilarImageFinder: Sendable {
  /// The correlation of details in most parts of similar images.
  private static let minCorrelation: Float = 0.6

  /// The correlation from which images count as copies if the dataset assigns them to different classes or patients. Of
  /// many aligned X-rays, some pairs exceed `minCorrelation` by chance. It applies to reoriented images too, which have
  /// seven more chances.
  fileprivate static let minContradictingCorrelation: Float = 0.8

  fileprivate static let minDescriptorSimilarity: Float = 0.7

  /// The number of images with the most similar descriptors that are compared in detail. Each reorientation adds one.
  private static let maxCandidates = 3

  /// The minimum side of an image that is compared, in pixels. Smaller images have too few details: many handwritten
  /// digits would be similar.
  fileprivate static let minSide = 40

  private let pixels: StoredPixels
  private let samples: [Sample]
  private let descriptors: ImageDescriptors

  package init(pixels: StoredPixels, samples: [Sample]) {
    self.pixels = pixels
    self.samples = samples
    descriptors = ImageDescriptors(count: samples.count) { Thumbnail(pixels, samples[$0]) }
  }

  private var hasDetails: Bool { min(pixels.size.rows, pixels.size.columns) >= Self.minSide }

  /// Pairs of similar images, as indices in `samples`, the smaller one first.
  package func pairs() -> [(Int, Int)] {
    guard hasDetails else { return [] }
    let buckets = ImageDescriptors.Buckets(descriptors.whole)
    let found = concurrentMap(samples.count, threads: AvailableCores.count) { index -> [(Int, Int)] in
      let candidates = Reorientation.all.flatMap { reorientation in
        self.candidates(for: index, reorientation, in: buckets).map { (other: $0, reorientation: reorientation) }
      }
      guard !candidates.isEmpty else { return [] }
      let thumbnail = thumbnail(of: index)
      let similar = candidates.filter { other, reorientation in
        let limit =
          reorientation.movesPixels ? Self.minContradictingCorrelation : minCorrelation(samples[index], samples[other])
        return thumbnail.reoriented(reorientation).correlation(with: self.thumbnail(of: other)) >= limit
      }
      return similar.map { (min(index, $0.other), max(index, $0.other)) }
    }
    return found.flatMap(\.self)
  }

  /// Returns the pairs whose central parts are the same after a rotation. Their corners are lost or padded.
  package func rotatedPairs() -> [(Int, Int)] {
    guard hasDetails else { return [] }
    let centers = concurrentMap(samples.count, threads: AvailableCores.count, centers(of:)).flatMap(\.self)
    let magnitudes = centers.map(\.spectrum.magnitudes)
    let buckets = ImageDescriptors.Buckets(magnitudes)
    let found = concurrentMap(centers.count, threads: AvailableCores.count) { index -> [(Int, Int)] in
      let center = centers[index]
      let own = magnitudes[index]
      // Each copy looks among the earlier images, which connects any number of them.
      let candidates = buckets.members(nearestTo: own).prefix { centers[$0].image < center.image }
        .map { (similarity: own.dot(magnitudes[$0]), index: $0) }
        .filter { $0.similarity > RingSpectrum.minCorrelation }.sorted { $0 > $1 }.prefix(Self.maxCandidates)
      return candidates.compactMap { candidate in
        let other = centers[candidate.index]
        guard let rotation = center.spectrum.rotation(to: other.spectrum) else { return nil }
        let rotated = disc(of: center.image, scale: center.scale).square(rotation)
        let correlation = rotated.correlation(with: disc(of: other.image, scale: other.scale).square())
        return correlation >= Self.minContradictingCorrelation ? (other.image, center.image) : nil
      }
    }
    return found.flatMap(\.self)
  }

  /// A central disc of an image, without its pixels.
  private struct Center {
    let image: Int
    let scale: Float
    let spectrum: RingSpectrum
  }

  /// Returns the largest disc of an image and, if it seems to be padded, also the largest one within the padding.
  private func centers(of index: Int) -> [Center] {
    let thumbnail = thumbnail(of: index)
    let size = PixelSize(rows: Thumbnail.side, columns: Thumbnail.side)
    let unpadded = thumbnail.hasEqualCorners ? disc(of: index, scale: 1).radiusWithoutPadding : nil
    return [1, unpadded].compactMap(\.self).map { scale in
      let disc = CentralDisc(gray: thumbnail.pixels, size: size, of: samples[index], scale: scale)
      return Center(image: index, scale: scale, spectrum: RingSpectrum(disc))
    }
  }

  private func disc(of index: Int, scale: Float) -> CentralDisc {
    CentralDisc(gray: pixels.gray(of: samples[index]), size: pixels.size, of: samples[index], scale: scale)
  }

  private func minCorrelation(_ first: Sample, _ second: Sample) -> Float {
    let areOtherPatients = first.patient.isNamed && second.patient.isNamed && first.patient != second.patient
    let isContradicting = first.classIndex != second.classIndex || areOtherPatients
    return isContradicting ? Self.minContradictingCorrelation : Self.minCorrelation
  }

  private func thumbnail(of index: Int) -> Thumbnail {
    descriptors.thumbnails.isEmpty ? Thumbnail(pixels, samples[index]) : descriptors.thumbnails[index]
  }

  private func candidates(for index: Int, _ reorientation: Reorientation, in buckets: ImageDescriptors.Buckets) -> [Int]
  {
    var best: [(similarity: Float, index: Int)] = []
    var minSimilarity = Self.minDescriptorSimilarity
    let maxCount = reorientation.movesPixels ? 1 : Self.maxCandidates
    let reoriented = descriptors.reoriented(index, reorientation)
    let others = reorientation.movesPixels ? buckets.members(nearestTo: reoriented.whole) : buckets.neighbors(of: index)
    for other in others where other != index {
      let similarity = max(
        reoriented.whole.dot(descriptors.whole[other]), reoriented.inner.dot(descriptors.whole[other]))
      guard similarity > minSimilarity else { continue }
      best.append((similarity, other))
      guard best.count > maxCount else { continue }
      best.sort { (-$0.similarity, $0.index) < (-$1.similarity, $1.index) }
      best.removeLast()
      minSimilarity = best[maxCount - 1].similarity
    }
    return best.map(\.index)
  }
}

/// Coarse brightness patterns of images, as unit vectors: their product is the similarity, relative to the mean image.
struct ImageDescriptors: Sendable {
  typealias Descriptor = SIMD64<Float>

  private(set) var whole: [Descriptor] = []

  /// The patterns before the mean is subtracted. Those without the borders resemble the patterns of cropped copies.
  private let patterns: [(whole: Descriptor, inner: Descriptor)]

  private let mean: Descriptor

  /// The thumbnails of the images; empty for large datasets, whose thumbnails would take too much memory: 16 kB each.
  fileprivate var thumbnails: [Thumbnail] = []

  fileprivate init(count: Int, thumbnail: @Sendable (Int) -> Thumbnail) {
    let keepsThumbnails = count <= Self.maxCompleteSearch
    let all = concurrentMap(count, threads: AvailableCores.count) {
      index -> (thumbnail: Thumbnail?, whole: Descriptor, inner: Descriptor) in
      let thumbnail = thumbnail(index)
      return (keepsThumbnails ? thumbnail : nil, thumbnail.pattern(border: 0), thumbnail.pattern(border: 4))
    }
    thumbnails = all.compactMap(\.thumbnail)
    patterns = all.map { ($0.whole, $0.inner) }
    mean = all.map(\.whole).reduce(.zero, +) / Float(max(count, 1))
    whole = all.map { centered($0.whole) }
  }

  private func centered(_ pattern: Descriptor) -> Descriptor {
    let difference = pattern - mean
    return difference / max((difference * difference).sum().squareRoot(), 1e-6)
  }

  /// Returns the descriptors that an image would have after a reorientation, with and without its borders.
  fileprivate func reoriented(_ index: Int, _ reorientation: Reorientation) -> (whole: Descriptor, inner: Descriptor) {
    func descriptor(_ pattern: Descriptor) -> Descriptor {
      centered(Descriptor(reorientation.apply(to: pattern.indices.map { pattern[$0] }, rows: 8, columns: 8)))
    }

    return (descriptor(patterns[index].whole), descriptor(patterns[index].inner))
  }

  /// Images to compare with each other: all or, in large datasets, those that are nearest to the same chosen image.
  struct Buckets: Sendable {
    fileprivate let centers: [Descriptor]
    fileprivate var members: [[Int]]
    fileprivate var bucketsByImage: [[Int]]

    func members(nearestTo descriptor: Descriptor) -> [Int] {
      let similarities = centers.map { $0.dot(descriptor) }
      return members[similarities.indices.max { similarities[$0] < similarities[$1] } ?? 0]
    }

    /// The images in the buckets of an image. An image can occur more than once.
    func neighbors(of index: Int) -> [Int] {
      let buckets = bucketsByImage[index]
      return buckets.count == 1 ? members[buckets[0]] : Array(Set(buckets.flatMap { members[$0] })).sorted()
    }
  }

  /// The number of images up to which all are compared with each other.
  fileprivate static let maxCompleteSearch = 12_000
}

extension ImageDescriptors.Buckets {
  fileprivate init(_ descriptors: [ImageDescriptors.Descriptor]) {
    let count = descriptors.count
    let centerCount = count > ImageDescriptors.maxCompleteSearch ? Int(Double(count).squareRoot()) : 1
    let centers = (0..<centerCount).map { descriptors[$0 * count / centerCount] }
    let nearest = concurrentMap(count, threads: AvailableCores.count) { index -> [Int] in
      let similarities = centers.map { descriptors[index].dot($0) }
      return Array(similarities.indices.sorted { similarities[$0] > similarities[$1] }.prefix(3))
    }
    self.init(centers: centers, members: centers.map { _ in [] }, bucketsByImage: nearest)
    for (index, own) in nearest.enumerated() {
      for bucket in own {
        members[bucket].append(index)
      }
    }
  }
}

extension ImageDescriptors.Descriptor {
  @inline(__always) fileprivate func dot(_ other: Self) -> Float {
    // Both have eight vectors of eight, for which the compiler writes far faster code than for `SIMD64`.
    withUnsafeBytes(of: self) { first in
      withUnsafeBytes(of: other) { second in
        var sum = SIMD8<Float>.zero
        for part in 0..<8 {
          sum +=
            first.load(fromByteOffset: 32 * part, as: SIMD8<Float>.self)
            * second.load(fromByteOffset: 32 * part, as: SIMD8<Float>.self)
        }
        return sum.sum()
      }
    }
  }
}

extension ImageDataset {
  /// Returns for each image the index of one of `originals` that it is a copy of, perhaps resized, compressed,
  /// flipped or rotated; `nil` if there is none. Blank images do not count as copies.
  package func copies(of originals: ImageDataset) -> [Int?] {
    guard originals.count > 0 else { return Array(repeating: nil, count: count) }
    let exact = Dictionary((0..<originals.count).map { (originals.fingerprint(of: $0), $0) }) { first, _ in first }

    @Sendable func thumbnail(_ index: Int) -> Thumbnail {
      index < count ? Thumbnail(self, index) : Thumbnail(originals, index - count)
    }

    let descriptors = ImageDescriptors(count: count + originals.count, thumbnail: thumbnail)
    let known = Array(descriptors.whole[count...])
    let buckets = ImageDescriptors.Buckets(known)
    let hasDetails = min(format.height, format.width) >= SimilarImageFinder.minSide
    return concurrentMap(count, threads: AvailableCores.count) { index -> Int? in
      guard !isBlank(index) else { return nil }
      if let original = exact[fingerprint(of: index)] { return original }
      for reorientation in Reorientation.all {
        let descriptor = descriptors.reoriented(index, reorientation).whole
        let candidates = reorientation.movesPixels ? buckets.members(nearestTo: descriptor) : Array(known.indices)
        let similarities = candidates.lazy.map { (index: $0, value: known[$0].dot(descriptor)) }
        guard let (nearest, similarity) = similarities.max(by: { $0.value < $1.value }),
          similarity > SimilarImageFinder.minDescriptorSimilarity
        else { continue }
        let reoriented = reorientation.apply(to: bytes(of: index), rows: format.height, columns: format.width)
        if reoriented == originals.bytes(of: nearest) { return nearest }
        guard hasDetails else { continue }
        let correlation = thumbnail(index).reoriented(reorientation).correlation(with: thumbnail(count + nearest))
        if correlation >= SimilarImageFinder.minContradictingCorrelation { return nearest }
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
