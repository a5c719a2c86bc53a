import Images
import Parallelism
import Processes

/// Coarse brightness patterns of images, as unit vectors: their product is the similarity, relative to the mean image.
struct ImageDescriptors: Sendable {
  typealias Descriptor = SIMD64<Float>

  private(set) var whole: [Descriptor] = []

  /// The patterns before the mean is subtracted. Those without the borders resemble the patterns of cropped copies.
  private let patterns: [(whole: Descriptor, inner: Descriptor)]

  private let mean: Descriptor

  /// The `Thumbnail.levels` of each image, and the standard deviation of its gray levels.
  private let levels: [(parts: Descriptor, deviation: Float)]

  /// The thumbnails of the images; empty for large datasets, whose thumbnails would take too much memory: 16 kB each.
  private(set) var thumbnails: [Thumbnail] = []

  static let minSimilarity: Float = 0.7

  /// The number of images with the most similar descriptors that are compared in detail. Each reorientation adds one.
  static let maxCandidates = 3

  init(count: Int, thumbnail: @Sendable (Int) -> Thumbnail) {
    let keepsThumbnails = count <= Self.maxCompleteSearch
    let all = concurrentMap(count, threads: AvailableCores.count) {
      index -> (thumbnail: Thumbnail?, whole: Descriptor, inner: Descriptor, levels: (Descriptor, Float)) in
      let thumbnail = thumbnail(index)
      return (
        keepsThumbnails ? thumbnail : nil, thumbnail.pattern(border: 0), thumbnail.pattern(border: 4),
        (thumbnail.levels, thumbnail.deviation)
      )
    }
    levels = all.map(\.levels)
    thumbnails = all.compactMap(\.thumbnail)
    patterns = all.map { ($0.whole, $0.inner) }
    mean = all.map(\.whole).reduce(.zero, +) / Float(max(count, 1))
    whole = all.map { centered($0.whole) }
  }

  private func centered(_ pattern: Descriptor) -> Descriptor {
    let difference = pattern - mean
    return difference / max((difference * difference).sum().squareRoot(), 1e-6)
  }

  /// Returns the images whose descriptors are most similar to those of a reoriented image, with or without its borders.
  /// - Parameter others: returns the images to look among, given the descriptor of the reoriented image.
  func candidates(for index: Int, _ reorientation: Reorientation, among others: (Descriptor) -> [Int]) -> [Int] {
    var best: [(similarity: Float, index: Int)] = []
    var minSimilarity = Self.minSimilarity
    let maxCount = reorientation.movesPixels ? 1 : Self.maxCandidates
    let own = centered(patterns[index].whole.reoriented(reorientation))
    let inner = centered(patterns[index].inner.reoriented(reorientation))
    for other in others(own) where other != index {
      let similarity = max(own.dot(whole[other]), inner.dot(whole[other]))
      guard similarity > minSimilarity else { continue }
      best.append((similarity, other))
      guard best.count > maxCount else { continue }
      best.sort { (-$0.similarity, $0.index) < (-$1.similarity, $1.index) }
      best.removeLast()
      minSimilarity = best[maxCount - 1].similarity
    }
    return best.map(\.index)
  }

  /// Returns whether the gray levels of two images differ in no part by more than compression or resizing can cause.
  /// - Parameter side: the shorter side of the images. The errors of more pixels average out.
  func haveEqualLevels(_ index: Int, _ reorientation: Reorientation, _ other: Int, side: Int) -> Bool {
    let tolerance = max(1.5, 2 * levels[index].deviation / Float(side))
    let difference = levels[index].parts.reoriented(reorientation) - levels[other].parts
    return max(difference.max(), -difference.min()) <= tolerance
  }

  /// Images to compare with each other: all or, in large datasets, those that are nearest to the same chosen image.
  struct Buckets: Sendable {
    let centers: [Descriptor]
    var members: [[Int]]
    var bucketsByImage: [[Int]]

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
  static let maxCompleteSearch = 12_000
}

extension ImageDescriptors.Buckets {
  init(_ descriptors: [ImageDescriptors.Descriptor]) {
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
  fileprivate func reoriented(_ reorientation: Reorientation) -> Self {
    reorientation.movesPixels ? Self(reorientation.apply(to: indices.map { self[$0] }, rows: 8, columns: 8)) : self
  }

  @inline(__always) func dot(_ other: Self) -> Float {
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
