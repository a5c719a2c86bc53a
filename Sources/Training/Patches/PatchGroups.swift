import Foundation
import Images
import Kernels
import Randomness

/// Things that images have in common, such as grass, a hand or a timestamp: groups of patches with similar features.
package struct PatchGroups: Codable, Sendable, Equatable {
  package static let count = 12

  /// Groups are merged from this number of clusters, so that small and rare things keep a group of their own.
  private static let clusterCount = 48

  private static let maxSampledPatches = 20_000
  private static let iterations = 20

  /// The number of rows of patches per image.
  package let rows: Int

  /// The number of columns of patches per image.
  package let columns: Int

  /// The group of each patch, images x rows x columns.
  private let numbers: Data

  package init(rows: Int, columns: Int, numbers: [UInt8]) {
    self.rows = rows
    self.columns = columns
    self.numbers = Data(numbers)
  }

  package init(_ features: PatchFeatures, seed: UInt64) {
    let patchCount = features.values.count / PatchFeatures.dimension
    var random = RandomGenerator(seed: RandomGenerator.derive(seed, "patch groups"))
    let sampled = (0..<min(patchCount, Self.maxSampledPatches)).map { _ in random.uniform(below: patchCount) }
    let centers = Self.clusterCenters(sampled.map { Array(features.features(ofPatch: $0)) }, &random)
    let groups = Self.merged(centers)
    rows = features.rows
    columns = features.columns
    let assigned = Threads.map(patchCount) { UInt8(groups[Self.nearest(centers, features.features(ofPatch: $0))]) }
    numbers = Data(assigned.smoothed(rows: features.rows, columns: features.columns))
  }

  /// Whether each patch of an image belongs to a group.
  package func patches(of group: Int, image: Int) -> [Bool] {
    numbers[image * rows * columns..<(image + 1) * rows * columns].map { Int($0) == group }
  }

  /// Whether each pixel of an image belongs to a group. Small things, such as text, include the neighboring patches,
  /// which they often cover in part.
  package func pixels(of group: Int, image: Int, _ format: ImageFormat) -> [Bool] {
    var patches = patches(of: group, image: image)
    if Double(patches.count { $0 }) < Self.smallFraction * Double(patches.count) { patches = enlarged(patches) }
    return (0..<format.pixelsPerImage).map { pixel in
      let row = pixel / format.width * rows / format.height
      let column = pixel % format.width * columns / format.width
      return patches[row * columns + column]
    }
  }

  private static let smallFraction = 0.08

  private func enlarged(_ patches: [Bool]) -> [Bool] {
    patches.indices.map { patch in
      let (row, column) = (patch / columns, patch % columns)
      return patches[patch] || (row > 0 && patches[patch - columns]) || (row < rows - 1 && patches[patch + columns])
        || (column > 0 && patches[patch - 1]) || (column < columns - 1 && patches[patch + 1])
    }
  }

  /// Returns the centers that k-means finds, beginning with distant points (Arthur and Vassilvitskii, 2007).
  private static func clusterCenters(_ points: [[Float]], _ random: inout RandomGenerator) -> [[Float]] {
    var centers = [points[random.uniform(below: points.count)]]
    var distances = points.map { squaredDistance($0[...], centers[0]) }
    while centers.count < min(clusterCount, points.count) {
      var remaining = Float(random.uniform()) * distances.reduce(0, +)
      let next = distances.firstIndex { distance in
        remaining -= distance
        return remaining <= 0
      }
      centers.append(points[next ?? points.count - 1])
      for (index, point) in points.enumerated() {
        distances[index] = min(distances[index], squaredDistance(point[...], centers[centers.count - 1]))
      }
    }
    for _ in 0..<iterations {
      let assigned = Threads.map(points.count) { nearest(centers, points[$0][...]) }
      var sums = centers.map { $0.map { _ in Float(0) } }
      var counts = [Float](repeating: 0, count: centers.count)
      for (point, center) in zip(points, assigned) {
        counts[center] += 1
        for index in point.indices {
          sums[center][index] += point[index]
        }
      }
      for center in centers.indices where counts[center] > 0 {
        centers[center] = sums[center].map { $0 / counts[center] }
      }
    }
    return centers
  }

  /// Joins the two most similar groups of clusters, by the mean distance between their members, until `count` remain.
  /// - Returns: the group of each cluster.
  private static func merged(_ centers: [[Float]]) -> [Int] {
    let distances = centers.map { center in centers.map { squaredDistance(center[...], $0).squareRoot() } }
    var groups = centers.indices.map { [$0] }
    while groups.count > count {
      var best = (first: 0, second: 1, distance: Float.infinity)
      for first in groups.indices {
        for second in groups.indices where second > first {
          var sum: Float = 0
          for a in groups[first] {
            for b in groups[second] {
              sum += distances[a][b]
            }
          }
          let mean = sum / Float(groups[first].count * groups[second].count)
          if mean < best.distance { best = (first, second, mean) }
        }
      }
      groups[best.first] += groups.remove(at: best.second)
    }
    var numbers = [Int](repeating: 0, count: centers.count)
    for (number, members) in groups.enumerated() {
      for member in members {
        numbers[member] = number
      }
    }
    return numbers
  }

  private static func nearest(_ centers: [[Float]], _ point: ArraySlice<Float>) -> Int {
    var best = (index: 0, distance: Float.infinity)
    for (index, center) in centers.enumerated() {
      let distance = squaredDistance(point, center)
      if distance < best.distance { best = (index, distance) }
    }
    return best.index
  }
}

private func squaredDistance(_ a: ArraySlice<Float>, _ b: [Float]) -> Float {
  var sum: Float = 0
  // Unsafe buffers avoid bounds checks in the innermost loop of k-means. Both vectors have the same length.
  a.withUnsafeBufferPointer { a in
    b.withUnsafeBufferPointer { b in
      for index in 0..<b.count {
        sum += (a[index] - b[index]) * (a[index] - b[index])
      }
    }
  }
  return sum
}

extension [UInt8] {
  /// Patches without a neighbor of their group get the most frequent group around them.
  fileprivate func smoothed(rows: Int, columns: Int) -> [UInt8] {
    indices.map { patch in
      let (row, column) = (patch / columns % rows, patch % columns)
      var counts = [Int](repeating: 0, count: 256)
      for (down, right) in [(-1, 0), (1, 0), (0, -1), (0, 1)] {
        guard (0..<rows).contains(row + down), (0..<columns).contains(column + right) else { continue }
        counts[Int(self[patch + down * columns + right])] += 1
      }
      guard counts[Int(self[patch])] == 0 else { return self[patch] }
      return UInt8(counts.indices.max { counts[$0] < counts[$1] } ?? 0)
    }
  }
}
