import DatasetSources
import Dispatch
import Images
import Parallelism
import Processes
import Statistics

/// Finds images that show the same: changed copies, and neighboring frames of a video. Candidates by coarse descriptors
/// are aligned and compared in detail. The correlation is usually 0.8 to 1 for copies that were cropped by at most 10 %
/// of each side, and below 0.4 for different objects in the same position, as in chest X-rays.
struct SimilarImageFinder: Sendable {
  /// The correlation of details in most parts of similar images.
  private static let minCorrelation: Float = 0.6

  /// The correlation from which images count as copies if the dataset assigns them to different classes or patients. Of
  /// many aligned X-rays, some pairs exceed `minCorrelation` by chance.
  fileprivate static let minContradictingCorrelation: Float = 0.8

  fileprivate static let minDescriptorSimilarity: Float = 0.7

  /// The number of images with the most similar descriptors that are compared in detail.
  private static let maxCandidates = 3

  /// The minimum side of an image that is compared, in pixels. Smaller images have too few details: many handwritten
  /// digits would be similar.
  fileprivate static let minSide = 40

  let pixels: StoredPixels
  let samples: [Sample]
  let descriptors: ImageDescriptors

  /// Pairs of similar images, as indices in `samples`, in ascending order.
  func pairs() -> [(Int, Int)] {
    guard min(pixels.size.rows, pixels.size.columns) >= Self.minSide else { return [] }
    let buckets = descriptors.buckets
    let found = concurrentMap(samples.count, threads: AvailableCores.count) { index -> [(Int, Int)] in
      let candidates = candidates(for: index, in: buckets)
      guard !candidates.isEmpty else { return [] }
      let thumbnail = thumbnail(of: index)
      let similar = candidates.filter { other in
        thumbnail.correlation(with: self.thumbnail(of: other)) >= minCorrelation(samples[index], samples[other])
      }
      return similar.map { (min(index, $0), max(index, $0)) }
    }
    return found.flatMap(\.self).sorted { $0 < $1 }
  }

  private func minCorrelation(_ first: Sample, _ second: Sample) -> Float {
    let areOtherPatients = first.patient.isNamed && second.patient.isNamed && first.patient != second.patient
    let isContradicting = first.classIndex != second.classIndex || areOtherPatients
    return isContradicting ? Self.minContradictingCorrelation : Self.minCorrelation
  }

  private func thumbnail(of index: Int) -> Thumbnail {
    descriptors.thumbnails.isEmpty ? Thumbnail(pixels, samples[index]) : descriptors.thumbnails[index]
  }

  private func candidates(for index: Int, in buckets: ImageDescriptors.Buckets) -> [Int] {
    var best: [(similarity: Float, index: Int)] = []
    var minSimilarity = Self.minDescriptorSimilarity
    let others = buckets.neighbors(of: index)
    descriptors.whole.withUnsafeBytes { whole in
      descriptors.inner.withUnsafeBytes { inner in
        // The pixels are read in vectors of eight, for which the compiler writes far faster code than for `SIMD64`.
        let whole = whole.bindMemory(to: SIMD8<Float>.self)
        let inner = inner.bindMemory(to: SIMD8<Float>.self)
        let own = index * 8
        for other in others where other != index {
          var sum = SIMD8<Float>.zero
          var innerSum = SIMD8<Float>.zero
          for part in 0..<8 {
            sum += whole[own &+ part] * whole[other &* 8 &+ part]
            innerSum += inner[own &+ part] * whole[other &* 8 &+ part]
          }
          let similarity = max(sum.sum(), innerSum.sum())
          guard similarity > minSimilarity else { continue }
          best.append((similarity, other))
          guard best.count > Self.maxCandidates else { continue }
          best.sort { first, second in
            if first.similarity != second.similarity { return first.similarity > second.similarity }
            return first.index < second.index
          }
          best.removeLast()
          minSimilarity = best[Self.maxCandidates - 1].similarity
        }
      }
    }
    return best.map(\.index)
  }
}

/// Coarse brightness patterns of images, as unit vectors: their product is the similarity, relative to the mean image.
struct ImageDescriptors: Sendable {
  typealias Descriptor = SIMD64<Float>

  private(set) var whole: [Descriptor]

  /// The descriptors of the images without their borders. They resemble the descriptors of cropped copies.
  private(set) var inner: [Descriptor]

  /// The thumbnails of the images; empty for large datasets, whose thumbnails would take too much memory: 16 kB each.
  fileprivate var thumbnails: [Thumbnail] = []

  init(_ pixels: StoredPixels, _ samples: [Sample]) {
    self.init(count: samples.count) { Thumbnail(pixels, samples[$0]) }
  }

  fileprivate init(count: Int, thumbnail: @Sendable (Int) -> Thumbnail) {
    let keepsThumbnails = count <= Self.maxCompleteSearch
    let all = concurrentMap(count, threads: AvailableCores.count) {
      index -> (thumbnail: Thumbnail?, whole: Descriptor, inner: Descriptor) in
      let thumbnail = thumbnail(index)
      return (keepsThumbnails ? thumbnail : nil, thumbnail.pattern(border: 0), thumbnail.pattern(border: 4))
    }
    thumbnails = all.compactMap(\.thumbnail)
    whole = all.map(\.whole)
    inner = all.map(\.inner)
    let mean = whole.reduce(.zero, +) / Float(max(count, 1))

    func centered(_ descriptors: [Descriptor]) -> [Descriptor] {
      descriptors.map { descriptor in
        let difference = descriptor - mean
        return difference / max((difference * difference).sum().squareRoot(), 1e-6)
      }
    }

    whole = centered(whole)
    inner = centered(inner)
  }

  /// Images to compare with each other: all or, in large datasets, those that are nearest to the same chosen image.
  struct Buckets: Sendable {
    fileprivate var members: [[Int]]
    fileprivate var bucketsByImage: [[Int]]

    /// The images in the buckets of an image. An image can occur more than once.
    func neighbors(of index: Int) -> [Int] {
      let buckets = bucketsByImage[index]
      return buckets.count == 1 ? members[buckets[0]] : Array(Set(buckets.flatMap { members[$0] })).sorted()
    }
  }

  /// The number of images up to which all are compared with each other.
  private static let maxCompleteSearch = 12_000

  var buckets: Buckets {
    let centerCount = whole.count > Self.maxCompleteSearch ? Int(Double(whole.count).squareRoot()) : 1
    let centers = (0..<centerCount).map { whole[$0 * whole.count / centerCount] }
    let nearest = concurrentMap(whole.count, threads: AvailableCores.count) { index -> [Int] in
      let similarities = centers.map { (whole[index] * $0).sum() }
      return Array(similarities.indices.sorted { similarities[$0] > similarities[$1] }.prefix(3))
    }
    var buckets = Buckets(members: centers.map { _ in [] }, bucketsByImage: nearest)
    for (index, own) in buckets.bucketsByImage.enumerated() {
      for bucket in own {
        buckets.members[bucket].append(index)
      }
    }
    return buckets
  }
}

/// A small gray image with a mean of 0 and a standard deviation of 1.
private struct Thumbnail: Sendable {
  static let side = 64
  private var pixels: [Float]
  private let side: Int

  init(_ stored: StoredPixels, _ image: Sample) {
    self.init(gray: stored.gray(of: image), size: stored.size)
  }

  init(_ images: ImageDataset, _ index: Int) {
    let format = images.format
    let gray = Intensities.gray(images.bytes(of: index).map(Float.init), channels: format.channels)
    self.init(gray: gray, size: PixelSize(rows: format.height, columns: format.width))
  }

  private init(gray: [Float], size: PixelSize) {
    let square = PixelSize(rows: Self.side, columns: Self.side)
    self.init(BilinearResize.resize(gray, from: size, channels: 1, to: square), side: Self.side)
  }

  private init(_ values: [Float], side: Int) {
    let mean = values.reduce(0, +) / Float(values.count)
    let variance = values.reduce(0) { $0 + ($1 - mean) * ($1 - mean) } / Float(values.count)
    let scale = 1 / max(variance.squareRoot(), 0.5)
    pixels = values.map { ($0 - mean) * scale }
    self.side = side
  }

  /// The mean brightness of 8 x 8 parts.
  func pattern(border: Int) -> ImageDescriptors.Descriptor {
    let size = PixelSize(rows: side - 2 * border, columns: side - 2 * border)
    let inner = (0..<size.rows).flatMap { row in
      let start = (row + border) * side + border
      return pixels[start..<start + size.columns]
    }
    let parts = BilinearResize.resize(inner, from: size, channels: 1, to: PixelSize(rows: 8, columns: 8))
    let mean = parts.reduce(0, +) / 64
    let deviation = (parts.reduce(0) { $0 + ($1 - mean) * ($1 - mean) } / 64).squareRoot()
    return ImageDescriptors.Descriptor(parts.map { ($0 - mean) / max(deviation, 1e-3) })
  }

  private var halved: Thumbnail {
    let half = PixelSize(rows: side / 2, columns: side / 2)
    return Thumbnail(
      BilinearResize.resize(pixels, from: PixelSize(rows: side, columns: side), channels: 1, to: half), side: side / 2)
  }

  /// The correlation of details that 60 % of the parts of two aligned images exceed; 0 for images with too few details.
  func correlation(with other: Thumbnail) -> Float {
    let small = halved
    let otherSmall = other.halved
    var alignment = Alignment()
    alignment.refine(small, to: otherSmall, steps: 8)
    // Most candidates are ruled out here, at a quarter of the cost.
    guard Self.correlation(small.moved(by: alignment)[...], otherSmall.pixels[...]) > 0.7 else { return 0 }
    alignment.shift = (alignment.shift.x * 2, alignment.shift.y * 2)
    alignment.refine(self, to: other, steps: 4)
    let first = Self.details(moved(by: alignment), side: side)
    let second = Self.details(other.pixels, side: side)
    // Near the edge, a cropped image has no counterpart.
    let partSide = 8
    var correlations: [Float] = []
    for top in stride(from: 4, to: side - partSide, by: partSide) {
      for left in stride(from: 4, to: side - partSide, by: partSide) {
        func part(_ pixels: [Float]) -> ArraySlice<Float> {
          var part: [Float] = []
          for row in top..<top + partSide {
            part += pixels[row * side + left..<row * side + left + partSide]
          }
          return part[...]
        }

        let firstPart = part(first)
        let secondPart = part(second)
        let energy = max(firstPart.reduce(0) { $0 + $1 * $1 }, secondPart.reduce(0) { $0 + $1 * $1 })
        if energy > Self.minEnergy { correlations.append(Self.correlation(firstPart, secondPart)) }
      }
    }
    return correlations.count < 10 ? 0 : correlations.sorted()[correlations.count * 2 / 5]
  }

  /// The minimum sum of squared details in a part that counts. Rounding to 8 bits causes less.
  private static let minEnergy: Float = 0.02

  /// The difference between each pixel and the mean of its surroundings, 5 x 5 pixels.
  private static func details(_ pixels: [Float], side: Int) -> [Float] {
    // The mean of five neighbors along lines whose pixels are `step` apart. Edge pixels are repeated.
    func smoothed(_ pixels: [Float], lineStep: Int, step: Int) -> [Float] {
      var result = pixels
      for line in 0..<side {
        let start = line * lineStep
        for position in 0..<side {
          var sum: Float = 0
          for offset in -2...2 {
            sum += pixels[start + min(max(position + offset, 0), side - 1) * step]
          }
          result[start + position * step] = sum / 5
        }
      }
      return result
    }

    let smooth = smoothed(smoothed(pixels, lineStep: side, step: 1), lineStep: 1, step: side)
    return zip(pixels, smooth).map { $0 - $1 }
  }

  private static func correlation(_ first: ArraySlice<Float>, _ second: ArraySlice<Float>) -> Float {
    let count = Float(first.count)
    let meanA = first.reduce(0, +) / count
    let meanB = second.reduce(0, +) / count
    var product: Float = 0
    var squareA: Float = 0
    var squareB: Float = 0
    for (a, b) in zip(first, second) {
      product += (a - meanA) * (b - meanB)
      squareA += (a - meanA) * (a - meanA)
      squareB += (b - meanB) * (b - meanB)
    }
    return product / max((squareA * squareB).squareRoot(), 1e-9)
  }

  /// The image after scaling and shifting it.
  fileprivate func moved(by alignment: Alignment) -> [Float] {
    let center = Float(side - 1) / 2

    // The two pixels between which each pixel of the result lies, and the weight of the second one.
    func taps(_ scale: Float, _ shift: Float) -> [(first: Int, weight: Float)] {
      (0..<side).map { index in
        let position = min(max((Float(index) - center) * scale + shift + center, 0), Float(side) - 1.001)
        return (Int(position), position - Float(Int(position)))
      }
    }

    let columns = taps(alignment.scale.x, alignment.shift.x)
    let rows = taps(alignment.scale.y, alignment.shift.y)
    var result = [Float](repeating: 0, count: side * side)
    for (y, row) in rows.enumerated() {
      for (x, column) in columns.enumerated() {
        let start = row.first * side + column.first
        let upper = pixels[start] * (1 - column.weight) + pixels[start + 1] * column.weight
        let lower = pixels[start + side] * (1 - column.weight) + pixels[start + side + 1] * column.weight
        result[y * side + x] = upper * (1 - row.weight) + lower * row.weight
      }
    }
    return result
  }

  /// The scales and shifts by which one image matches another best, found by the algorithm of Lucas and Kanade.
  fileprivate struct Alignment {
    var scale: (x: Float, y: Float) = (1, 1)
    var shift: (x: Float, y: Float) = (0, 0)

    mutating func refine(_ image: Thumbnail, to target: Thumbnail, steps: Int) {
      let side = image.side
      let center = Float(side - 1) / 2
      for _ in 0..<steps {
        let moved = image.moved(by: self)
        // The normal equations of the linearized least squares problem.
        var matrix = [SIMD4<Float>](repeating: .zero, count: 4)
        var vector = SIMD4<Float>.zero
        for y in 1..<side - 1 {
          for x in 1..<side - 1 {
            let index = y * side + x
            let gradientX = (moved[index + 1] - moved[index - 1]) / 2 / scale.x
            let gradientY = (moved[index + side] - moved[index - side]) / 2 / scale.y
            let derivatives = SIMD4(
              gradientX * (Float(x) - center), gradientY * (Float(y) - center), gradientX, gradientY)
            for row in 0..<4 {
              matrix[row] += derivatives * derivatives[row]
            }
            vector += derivatives * (target.pixels[index] - moved[index])
          }
        }
        // Keeps the solution stable in images without details.
        for row in 0..<4 {
          matrix[row][row] += 0.001 * Float(side * side)
        }
        let coefficients: [Double] = matrix.flatMap { row in row.indices.map { Double(row[$0]) } }
        let constants: [Double] = vector.indices.map { Double(vector[$0]) }
        let change = solution(of: coefficients, constants).map { Float($0) }
        scale = (scale.x + change[0], scale.y + change[1])
        shift = (shift.x + change[2], shift.y + change[3])
        guard abs(scale.x - 1) < 0.35, abs(scale.y - 1) < 0.35, abs(shift.x) < 0.2 * Float(side),
          abs(shift.y) < 0.2 * Float(side)
        else {
          self = Alignment()
          return
        }
      }
    }
  }
}

extension ImageDataset {
  /// Returns for each image the index of one of `originals` that it is a copy of, perhaps resized or compressed; `nil`
  /// if there is none. Blank images do not count as copies.
  package func copies(of originals: ImageDataset) -> [Int?] {
    let exact = Dictionary((0..<originals.count).map { (originals.fingerprint(of: $0), $0) }) { first, _ in first }

    @Sendable func thumbnail(_ index: Int) -> Thumbnail {
      index < count ? Thumbnail(self, index) : Thumbnail(originals, index - count)
    }

    let descriptors = ImageDescriptors(count: count + originals.count, thumbnail: thumbnail)
    let hasDetails = min(format.height, format.width) >= SimilarImageFinder.minSide
    return concurrentMap(count, threads: AvailableCores.count) { index -> Int? in
      guard !isBlank(index) else { return nil }
      if let original = exact[fingerprint(of: index)] { return original }
      let own = descriptors.whole[index]
      let similarities = descriptors.whole[count...].map { ($0 * own).sum() }
      guard hasDetails, let nearest = similarities.indices.max(by: { similarities[$0] < similarities[$1] }),
        similarities[nearest] > SimilarImageFinder.minDescriptorSimilarity
      else { return nil }
      let correlation = thumbnail(index).correlation(with: thumbnail(count + nearest))
      return correlation >= SimilarImageFinder.minContradictingCorrelation ? nearest : nil
    }
  }

  /// Returns whether all pixels of an image are equal, as in the outer slices of many volumes.
  package func isBlank(_ index: Int) -> Bool {
    let bytes = bytes(of: index)
    return bytes.allSatisfy { $0 == bytes[0] }
  }
}
