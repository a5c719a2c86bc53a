import Autodiff
import Files
import Kernels
import Models

/// The precomputed features of a set of images.
package final class FeatureSet: Sendable {
  enum Storage {
    /// Features in memory, in buffers of the same number of images, except for the last one.
    case memory([Buffer])

    /// Files of the same number of images, except for the last one.
    case files([CacheEntry], imagesPerFile: Int)

    /// The features are computed whenever they are needed, in the batches in which they are requested.
    case none(FeatureExtractor)

    /// The images at some indices of another set.
    case selection(FeatureSet, [Int])
  }

  private static let maxLoadedBatches = 8

  private let storage: Storage
  private let shape: Shape

  /// The number of images.
  package let count: Int

  /// Whether these are inputs of the network's head, from which no heatmaps can be computed.
  let areHeadInputs: Bool

  init(_ storage: Storage, count: Int, shape: Shape, areHeadInputs: Bool = false) {
    self.storage = storage
    self.count = count
    self.shape = shape
    self.areHeadInputs = areHeadInputs
  }

  func selecting(_ indices: [Int]) -> FeatureSet {
    FeatureSet(.selection(self, indices), count: indices.count, shape: shape, areHeadInputs: areHeadInputs)
  }

  /// The features of the images at `indices`: batch x rows x columns x channels.
  package func tensor(_ indices: some Collection<Int>) throws -> Tensor {
    try load(Array(indices)).tensor()
  }

  /// Reads the features of some images or, if they are not stored, what they are computed from.
  func load(_ indices: [Int]) throws -> PendingTensor {
    let size = shape.count
    let batchShape = Shape([indices.count] + shape.sizes)
    lazy var target = Buffer(uninitialized: batchShape.count)

    /// Copies the features of some images, beginning with the one at `position`, to the rows from `row`.
    func copy(_ source: Buffer, _ position: Int, to row: Int, count: Int = 1) {
      withExtendedLifetime(source) {
        (target.pointer + row * size).update(from: source.pointer + position * size, count: count * size)
      }
    }

    switch storage {
    case .memory(let batches):
      for (row, image) in indices.enumerated() {
        let (batch, position) = image.quotientAndRemainder(dividingBy: batches[0].count / size)
        copy(batches[batch], position, to: row)
      }
    case .files(let files, let imagesPerFile):
      for (row, image) in indices.enumerated() {
        let (file, position) = image.quotientAndRemainder(dividingBy: imagesPerFile)
        let bytes = UnsafeMutableRawBufferPointer(start: target.pointer + row * size, count: 4 * size)
        try files[file].read(into: bytes, at: 4 * size * position)
      }
    case .none(let extractor):
      let ranges = ImageBatch.ranges(indices.count, size: extractor.currentBatchSize)
      // A linear probe requests all images at once, whose inputs would not fit into memory.
      let loaded = try ranges.prefix(Self.maxLoadedBatches).map { try extractor.load(Array(indices[$0])) }
      return PendingTensor {
        for (number, range) in ranges.enumerated() {
          let input = try number < loaded.count ? loaded[number] : extractor.load(Array(indices[range]))
          copy(try extractor.features(of: input), 0, to: range.lowerBound, count: range.count)
        }
        return Tensor(batchShape, target)
      }
    case .selection(let set, let selected): return try set.load(indices.map { selected[$0] })
    }
    return PendingTensor(batchShape, target)
  }
}
