import DatasetSources
import Images
import Parallelism
import Processes

/// Finds the images of a dataset that show the same. Candidates by coarse descriptors are compared by a `CopyTest`.
/// Each image is also looked for flipped or rotated by right angles, rotated around its center, and by its landmarks.
package struct SimilarImageFinder: Sendable {
  private let samples: [Sample]
  private let test: CopyTest

  /// Whether details that correlate suffice, even if they are no `DetailMatch.isSpecific`.
  private let acceptsUnspecificDetails: Bool

  package init(pixels: StoredPixels, samples: [Sample], settings: DatasetSettings) {
    self.samples = samples
    acceptsUnspecificDetails = settings.predatesVersion5
    test = CopyTest(count: samples.count, size: pixels.size, knowsDrawings: !settings.predatesVersion6) {
      GrayImage(samples[$0], in: pixels)
    }
  }

  /// Returns the pairs of images with the same details, and those with nearly the same pixels, as indices in `samples`,
  /// the smaller one first.
  package func pairs() -> (byDetails: [(Int, Int)], byPixels: [(Int, Int)]) {
    let buckets = ImageDescriptors.Buckets(test.descriptors.whole)
    let found = concurrentMap(samples.count, threads: AvailableCores.count) { index -> ([(Int, Int)], [(Int, Int)]) in
      let candidates = Reorientation.all.flatMap { reorientation in
        test.descriptors.candidates(for: index, reorientation) {
          reorientation.movesPixels ? buckets.members(nearestTo: $0) : buckets.neighbors(of: index)
        }.map { (other: $0, reorientation: reorientation) }
      }
      let thumbnail = test.hasDetails && !candidates.isEmpty ? test.thumbnail(of: index) : nil
      let similar = candidates.filter { other, reorientation in
        let limit =
          reorientation.movesPixels
          ? CopyTest.minContradictingCorrelation : minCorrelation(samples[index], samples[other])
        guard let thumbnail else { return false }
        return test.haveSameDetails(
          (index, thumbnail.reoriented(reorientation)), (other, test.thumbnail(of: other)), minCorrelation: limit,
          isSpecific: isSpecific)
      }
      let equal = candidates.filter { test.isNearlyEqual(index, $0.reorientation, to: $0.other) }
      func pair(with other: Int) -> (Int, Int) { (min(index, other), max(index, other)) }
      return (similar.map { pair(with: $0.other) }, equal.map { pair(with: $0.other) })
    }
    return (found.flatMap(\.0), found.flatMap(\.1))
  }

  private func isSpecific(_ match: DetailMatch) -> Bool { acceptsUnspecificDetails || match.isSpecific }

  /// Returns the pairs that overlap widely after a shift, a rotation, a reflection or a zoom.
  package func augmentedPairs() -> [(Int, Int)] {
    let files = samples.map { ObjectIdentifier($0.file) }
    // Each copy looks among the earlier images, which connects any number of them. Slices of one volume stay together.
    let originals = test.originalsOfAugmentedImages { $1 < $0 && files[$0] != files[$1] }
    return originals.enumerated().flatMap { copy, originals in originals.map { ($0, copy) } }
  }

  /// Returns the pairs whose central parts are the same after a rotation. Their corners are lost or padded.
  package func rotatedPairs() -> [(Int, Int)] {
    guard test.hasDetails else { return [] }
    let centers = concurrentMap(samples.count, threads: AvailableCores.count, centers(of:)).flatMap(\.self)
    let magnitudes = centers.map(\.spectrum.magnitudes)
    let buckets = ImageDescriptors.Buckets(magnitudes)
    let found = concurrentMap(centers.count, threads: AvailableCores.count) { index -> [(Int, Int)] in
      let center = centers[index]
      let own = magnitudes[index]
      // Each copy looks among the earlier images, which connects any number of them.
      let candidates = buckets.members(nearestTo: own).prefix { centers[$0].image < center.image }
        .map { (similarity: own.dot(magnitudes[$0]), index: $0) }
        .filter { $0.similarity > RingSpectrum.minCorrelation }.sorted { $0 > $1 }
        .prefix(ImageDescriptors.maxCandidates)
      return candidates.compactMap { candidate in
        let other = centers[candidate.index]
        guard let rotation = center.spectrum.rotation(to: other.spectrum) else { return nil }
        let rotated = disc(of: center.image, scale: center.scale).square(rotation)
        let square = disc(of: other.image, scale: other.scale).square()
        return test.haveSameDetails(
          (center.image, rotated), (other.image, square), isSpecific: isSpecific)
          ? (other.image, center.image) : nil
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
    let thumbnail = test.thumbnail(of: index)
    let size = PixelSize(rows: Thumbnail.side, columns: Thumbnail.side)
    let small = GrayImage(
      pixels: thumbnail.pixels, size: size, aspectRatio: samples[index].file.stack.fullSize.aspectRatio)
    let unpadded = thumbnail.hasEqualCorners ? disc(of: index, scale: 1).radiusWithoutPadding : nil
    return [1, unpadded].compactMap(\.self).map { scale in
      Center(image: index, scale: scale, spectrum: RingSpectrum(CentralDisc(small, scale: scale)))
    }
  }

  private func disc(of index: Int, scale: Float) -> CentralDisc {
    CentralDisc(test.image(index), scale: scale)
  }

  private func minCorrelation(_ first: Sample, _ second: Sample) -> Float {
    let areOtherPatients = first.patient.isNamed && second.patient.isNamed && first.patient != second.patient
    let isContradicting = first.classIndex != second.classIndex || areOtherPatients
    return isContradicting ? CopyTest.minContradictingCorrelation : CopyTest.minCorrelation
  }
}
