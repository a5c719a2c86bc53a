import Autodiff
import DatasetSources
import Files
import Images
import Kernels
import Randomness
import Statistics
import Training

/// Finds the concepts of a dataset: the clusters of DINOv2's patches whose presence best predicts the class, after
/// Ghorbani et al. (2019) and Kuhn et al. (2025). All labels of a dataset get the same concepts.
package struct ConceptFinder {
  /// The number of images whose patches are clustered.
  private static let maxClusteredCount = 200

  /// The number of enlarged patches of a concept, and their side in cells.
  private static let patchCount = 6
  private static let patchSide = 7

  private let labels: [ExaminedImages]
  private let clusters: PatchClusters

  /// The similarity of each cell to each cluster, and the highest of each cluster, by `ExaminedImages.key`.
  private var similarities: [Int: (cells: [UInt8], peaks: [UInt8])] = [:]

  private var rows: Int { labels[0].size.rows / PatchFeatures.patchSize }
  private var columns: Int { labels[0].size.columns / PatchFeatures.patchSize }

  /// Clusters the patches, and compares those of all images with the clusters.
  /// - Throws: `WeightsError` if the pretrained weights are missing.
  package init(_ labels: [ExaminedImages], seed: UInt64, cache: FeatureCache, report: (String) throws -> Void) throws {
    self.labels = labels
    let clustered = Array(0..<min(labels[0].learnedCount, Self.maxClusteredCount))
    var sample: [Tensor] = []
    try labels[0].forEachImage(clustered, cache: cache, report: report) { sample.append($1) }
    let patches = Tensor([sample.count * sample[0].shape[0], sample[0].shape[1]], sample.flatMap(\.array))
    clusters = PatchClusters(patches, seed: RandomGenerator.derive(seed, "clusters"))
    for image in clustered { add(sample[image], as: labels[0].key(of: image)) }
    for label in labels {
      let others = (0..<label.images.count).filter { similarities[label.key(of: $0)] == nil }
      try label.forEachImage(others, cache: cache, report: report) { add($1, as: label.key(of: $0)) }
    }
  }

  private mutating func add(_ patches: Tensor, as key: Int) {
    let cells = clusters.similarities(of: patches)
    var peaks = [UInt8](repeating: 0, count: clusters.count)
    for (index, value) in cells.enumerated() { peaks[index % peaks.count] = max(peaks[index % peaks.count], value) }
    similarities[key] = (cells, peaks)
  }

  /// Returns the record of each label.
  /// - Parameters:
  ///   - origins: the `ConceptRecord.origin` of each.
  ///   - count: the number of labels, from the first, that choose the concepts.
  package func records(origins: [String], chosenBy count: Int = .max) -> [ConceptRecord] {
    let scores = labels.map { label in (0..<clusters.count).map { score(of: $0, in: label) } }
    let best = (0..<clusters.count).map { cluster in scores.prefix(count).map { $0[cluster] }.max() ?? 0 }
    // Attention tells other patches of a mark, so that they may predict the class as well. The mark itself varies more.
    let spreads = best.indices.map { squaredDeviations(ofScaled: peaks(of: $0, in: labels[0]).map(Double.init)) }
    var chosen: [(cluster: Int, threshold: UInt8)] = []
    for cluster in best.indices.sorted(by: { (best[$1], spreads[$1], $0) < (best[$0], spreads[$0], $1) })
    where chosen.count < Concept.numbers.count && !chosen.contains(where: { clusters.areAlike($0.cluster, cluster) }) {
      if let threshold = peaks(of: cluster, in: labels[0]).otsuThreshold { chosen.append((cluster, threshold)) }
    }
    return labels.enumerated().map { index, label in
      let classCount = label.images.format.classes.count
      let profiles = chosen.map { profile(of: $0.cluster, above: $0.threshold, in: label, hasPictures: index == 0) }
      let all = zip(chosen, profiles).enumerated().map { rank, both in
        let frequencies = both.1.frequencies
        let mean = frequencies.reduce(0, +) / Double(classCount)
        let classes = frequencies.indices.filter { frequencies[$0] > mean }
        return Concept(number: rank + 1, classes: classes)
      }
      let cells = (0..<label.images.count).map { image in
        zip(chosen, all).reduce([UInt8](repeating: 0, count: rows * columns)) { bits, both in
          zip(bits, self.cells(of: both.0.cluster, image, label)).map { $1 >= both.0.threshold ? $0 | both.1.bit : $0 }
        }
      }
      let concepts = Concepts(all, rows: rows, columns: columns, positions: label.images.positions, cells: cells)
      return ConceptRecord(
        experiment: label.experiment, origin: origins[index], concepts: concepts, profiles: profiles, tests: label.tests
      )
    }
  }

  private func cells(of cluster: Int, _ image: Int, _ label: ExaminedImages) -> [UInt8] {
    let all = similarities[label.key(of: image)]?.cells ?? []
    return stride(from: cluster, to: all.count, by: clusters.count).map { all[$0] }
  }

  /// Returns the highest similarity to a cluster in each image that models learn from.
  private func peaks(of cluster: Int, in label: ExaminedImages) -> [UInt8] {
    (0..<label.learnedCount).map { similarities[label.key(of: $0)]?.peaks[cluster] ?? 0 }
  }

  /// Returns by how many standard errors the AUROC of the peaks differs from chance, for the class with the most. The
  /// images of a patient count as one.
  private func score(of cluster: Int, in label: ExaminedImages) -> Double {
    let peaks = peaks(of: cluster, in: label).map(Double.init)
    let classes = label.images.classIndices.prefix(peaks.count)
    let patients = label.images.patients
    return Set(classes).map { own in
      guard let auroc = ScoreRanking(scores: peaks, isPositive: classes.map { $0 == own })?.auroc else { return 0 }
      let counts = [true, false].map { side in
        Double(Set(classes.indices.filter { (classes[$0] == own) == side }.map { patients[$0] }).count)
      }
      return abs(auroc.value - 0.5) / ((counts[0] + counts[1] + 1) / (12 * counts[0] * counts[1])).squareRoot()
    }.max() ?? 0
  }

  private func profile(of cluster: Int, above threshold: UInt8, in label: ExaminedImages, hasPictures: Bool)
    -> ConceptRecord.Profile
  {
    let images = label.images
    let peaks = peaks(of: cluster, in: label)
    let present = peaks.indices.filter { peaks[$0] >= threshold }.sorted { (peaks[$1], $0) < (peaks[$0], $1) }
    let frequencies = images.format.classes.indices.map { own in
      let total = peaks.indices.count { images.classIndices[$0] == own }
      return Double(present.count { images.classIndices[$0] == own }) / Double(max(total, 1))
    }
    func region(of image: Int, in cellOfPixels: [Int], margin: Int = 0) -> [Bool] {
      let cells = cells(of: cluster, image, label).map { $0 >= threshold }.enlarged(by: margin, width: columns)
      return cellOfPixels.map { cells[$0] }
    }
    let cellOfPixels = images.format.cellOfPixels(rows: rows, columns: columns)
    let fractions = present.filter { images.hasMask[$0] }.prefix(Self.maxClusteredCount).map { image in
      let own = zip(region(of: image, in: cellOfPixels), images.irrelevantPixels(of: image)).filter(\.0)
      return Double(own.count(where: \.1)) / Double(max(own.count, 1))
    }
    // The clearest half is spread over the pictures, since the very best patches would look too much alike.
    let patients = images.patients
    let distinct = hasPictures ? present.uniqued { patients[$0] } : []
    let step = max(distinct.count / (2 * Self.patchCount), 1)
    let shown = stride(from: 0, to: distinct.count, by: step).prefix(Self.patchCount).map { distinct[$0] }
    func picture(of image: Int, part: PixelRectangle) -> Picture {
      let resized = label.resized(image)
      // This is the region that is pasted and ignored.
      let outlined = region(of: image, in: resized.format.cellOfPixels(rows: rows, columns: columns), margin: 1)
      return Picture(of: resized, part: part, region: outlined)
    }
    let patches = shown.map { picture(of: $0, part: surroundings(ofPeakIn: cells(of: cluster, $0, label))) }
    let whole = shown.prefix(1).map { picture(of: $0, part: PixelRectangle(label.size)) }
    return ConceptRecord.Profile(
      frequencies: frequencies, irrelevantFraction: fractions.mean, pictures: patches + whole)
  }

  /// Returns the pixels around the best cell. They are moved into the image, since padding would look like a border.
  private func surroundings(ofPeakIn cells: [UInt8]) -> PixelRectangle {
    let peak = cells.indices.max { cells[$0] < cells[$1] } ?? 0
    func range(around cell: Int, of count: Int) -> Range<Int> {
      let size = PatchFeatures.patchSize
      let side = min(Self.patchSide, count)
      let start = min(max((2 * cell + 1 - side) * size / 2, 0), (count - side) * size)
      return start..<start + side * size
    }
    return PixelRectangle(
      rows: range(around: peak / columns, of: rows), columns: range(around: peak % columns, of: columns))
  }
}

extension [UInt8] {
  /// The lowest of the high values, in the division with the most variance between both parts (Otsu, 1979); `nil` if
  /// all values are equal.
  var otsuThreshold: UInt8? {
    let sorted = sorted()
    let total = sorted.reduce(0) { $0 + Double($1) }
    var sum = 0.0
    var best: (variance: Double, value: UInt8)?
    for index in sorted.indices.dropFirst() {
      sum += Double(sorted[index - 1])
      let (low, high) = (Double(index), Double(count - index))
      let distance = (total - sum) / high - sum / low
      let variance = low * high * distance * distance
      if sorted[index] > sorted[index - 1], variance > best?.variance ?? 0 { best = (variance, sorted[index]) }
    }
    return best?.value
  }
}
