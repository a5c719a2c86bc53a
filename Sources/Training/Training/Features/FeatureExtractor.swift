import Autodiff
import Files
import Images
import Kernels
import Models
import Networks
import Parallelism
import Randomness
import Studies

/// Computes the outputs of a network's frozen layers, called features. The rounding of an image's features may depend
/// on its batch, so each batch is a fixed range of the source. In Float32, the CPU pads the last one to the same size.
struct FeatureExtractor: Sendable {
  private static let minBatchSize = 10

  let batchSize: Int

  /// The size for features that are not stored. It shrinks if the device has since run out of memory.
  var currentBatchSize: Int { device?.memorySize == 0 ? min(Self.minBatchSize, batchSize) : batchSize }

  private let network: Network
  private let weights: [(name: String, value: Value)]
  private let source: FeatureSource

  private let layer: Int

  /// The default device at the creation, which also computes features that are requested later.
  private let device = DefaultDevice.current

  /// - Parameter layer: the index of the layer whose outputs are computed.
  init(network: Network, parameters: Parameters, source: FeatureSource, layer: Int) {
    batchSize = ImageBatch.size(for: [network], minimum: Self.minBatchSize)
    self.layer = layer
    self.network = network
    self.source = source
    weights = parameters.names.map { ($0, parameters[$0].value) }
  }

  var shape: Shape { layer == Network.imagesIndex ? network.inputShape : network.layers[layer].shape }

  var imageCount: Int { source.imageCount }

  var size: Int { 4 * shape.count * imageCount }

  func size(ofBatches batches: Range<Int>) -> Int {
    let firstImage = batches.lowerBound * batchSize
    let endImage = min(batches.upperBound * batchSize, imageCount)
    return 4 * shape.count * (endImage - firstImage)
  }

  var batchCount: Int { (imageCount + batchSize - 1) / batchSize }

  /// A part of the features is computed by one worker while others compute the other parts.
  var batchesPerPart: Int { max(4, (batchCount + Self.maxParts - 1) / Self.maxParts) }

  /// A file is open for each part.
  private static let maxParts = 64

  /// Reads the input for at most `batchSize` images.
  func load(_ indices: [Int]) throws -> PendingTensor {
    // On the CPU, layers with rounded products take each image alone, and so need no padding.
    let isPadded = source.layer == Network.imagesIndex && network.rounding.format == .float32 && device == nil
    let padding = repeatElement(indices[indices.count - 1], count: isPadded ? batchSize - indices.count : 0)
    return try source.load(indices + padding)
  }

  /// Returns the features for a result of `load`, in main memory, and perhaps padding after them.
  func features(of input: PendingTensor) throws -> Buffer {
    try DefaultDevice.$current.withValue(device) {
      let parameters = Parameters(
        weights.map { ($0.name, Tensor($0.value.shape, $0.value.buffer.keptOnDefaultDevice)) })
      return try checkingDevice {
        let x = try input.tensor()
        let output = layer == source.layer ? x : network.output(of: layer, x, after: source.layer, parameters)
        return output.buffer.inMainMemory
      }
    }
  }

  func forEachBatch(
    _ batches: Range<Int>, _ progress: FeatureCache.ProgressHandler, _ body: (Buffer) throws -> Void
  ) throws {
    let activity = source.layer == Network.imagesIndex ? "features of frozen layers" : "last frozen layers"
    try Prefetcher.forDefaultDevice.forEach(batches.map { $0 * batchSize }) { first in
      try load(Array(first..<min(first + batchSize, imageCount)))
    } body: { first, input in
      // Workers take the parts in their order, so that the earlier images are done, or are with other workers.
      try progress(FeatureProgress(activity: activity, images: (first, imageCount)))
      try body(features(of: input))
    }
  }

  /// Computes the features of all images.
  func inMemory(_ progress: FeatureCache.ProgressHandler) throws -> FeatureSet.Storage {
    var batches: [Buffer] = []
    try forEachBatch(0..<batchCount, progress) { batches.append($0) }
    return .memory(batches)
  }

  /// The digest of the features of an image of noise. Machines that round differently do not share files.
  static func roundingDigest(network: Network, parameters: Parameters) throws -> String {
    let noise = FeatureSource(name: "noise", imageCount: 1) { [shape = network.inputShape] indices in
      var random = RandomGenerator(seed: 0)
      let values = random.uniforms(indices.count * shape.count, in: -1...1)
      return PendingTensor(Shape([indices.count] + shape.sizes), Buffer(values))
    }
    let extractor = FeatureExtractor(
      network: network, parameters: parameters, source: noise, layer: network.featureLayerIndex)
    return try extractor.features(of: extractor.load([0])).withBytes { BLAKE2b($0).hexDigest }
  }

  func key(source: String, part: Int) -> String {
    var hash = BLAKE2b()
    hash.update("heatsweep features 4\n\(source) \(shape) \(imageCount)\n\(self.source.name) \(part)\n")
    // On a device, the images of a part depend on its memory.
    if device != nil { hash.update("\(batchSize)") }
    return hash.hexDigest
  }
}

/// Images whose features are computed.
struct FeatureSource: Sendable {
  /// The name of the images, which is unique among those that are made from a dataset.
  let name: String

  let imageCount: Int

  /// The index of the layer whose outputs `load` returns; by default, it returns pixels from -1 (black) to 1 (white).
  var layer = Network.imagesIndex

  /// Reads the images at some indices: batch x height x width x channels.
  let load: @Sendable ([Int]) throws -> PendingTensor
}

extension FeatureSource {
  init(_ images: DistinctImages, for network: Network) {
    let channels = network.imageChannels
    let shape = network.inputShape
    self.init(name: "images", imageCount: images.count) { indices in
      PendingTensor(stacking: indices.count, of: shape) { images.pixels(of: indices[$0], channels: channels) }
    }
  }
}

extension Parameters {
  func digest(of names: [String]) -> String {
    var hash = BLAKE2b()
    for name in names {
      hash.update("\(name) \(self[name].shape)\n")
      self[name].buffer.withBytes { hash.update($0) }
    }
    return hash.hexDigest
  }
}
