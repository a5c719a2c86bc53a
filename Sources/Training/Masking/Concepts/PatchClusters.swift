import Autodiff
import Kernels
import Mitigations
import Models
import Randomness

/// Clusters of the features of patches, by spherical k-means. They use no labels.
struct PatchClusters {
  private static let maxCount = 256
  private static let iterationCount = 10

  /// Clusters whose similarities to the patches correlate more than this show the same thing.
  private static let maxCorrelation: Float = 0.6

  let count: Int

  private let standardization: (mean: Tensor, scale: Tensor)

  /// Clusters x channels.
  private var centers: Tensor

  /// The covariance of the similarities, clusters x clusters.
  private var covariance: [Float] = []

  /// - Parameter patches: patches x channels.
  init(_ patches: Tensor, seed: UInt64) {
    let channels = patches.shape[1]
    count = min(Self.maxCount, patches.shape[0])
    standardization = patches.channelStandardization
    let units = ((patches - standardization.mean) * standardization.scale).unitRows
    let values = units.array
    var random = RandomGenerator(seed: seed)
    let first = random.permutation(of: patches.shape[0]).prefix(count)
    centers = Tensor([count, channels], first.flatMap { values[$0 * channels..<($0 + 1) * channels] })
    for _ in 0..<Self.iterationCount {
      var sums = [Float](repeating: 0, count: count * channels)
      let nearest = matrixProduct(units, centers, transposesRight: true).indicesOfRowMaxima.values
      for (patch, element) in nearest.enumerated() {
        let start = element % count * channels
        for channel in 0..<channels { sums[start + channel] += values[patch * channels + channel] }
      }
      centers = Tensor([count, channels], sums).unitRows
    }
    var running = RunningCovariance()
    running.add(matrixProduct(units, centers, transposesRight: true))
    covariance = running.value?.array ?? []
  }

  /// Returns the cosine of each patch with each cluster, in 8 bits, with 0 for negative ones: patches x clusters.
  func similarities(of patches: Tensor) -> [UInt8] {
    let units = ((patches - standardization.mean) * standardization.scale).unitRows
    return matrixProduct(units, centers, transposesRight: true).array.map { $0 > 0 ? UInt8(min($0, 1) * 255) : 0 }
  }

  func areAlike(_ first: Int, _ second: Int) -> Bool {
    let variances = covariance[first * count + first] * covariance[second * count + second]
    return covariance[first * count + second] >= Self.maxCorrelation * variances.squareRoot()
  }
}

extension Tensor {
  /// The rows of a matrix, scaled to the length 1.
  fileprivate var unitRows: Tensor {
    let scales = (self * self).sum(axes: [1]).array.map { 1 / max($0, 1e-12).squareRoot() }
    return self * Tensor([shape[0], 1], scales)
  }
}
