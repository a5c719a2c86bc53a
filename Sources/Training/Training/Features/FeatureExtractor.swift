import Autodiff
import Files
import Images
import Kernels
import Networks
import Randomness
import Studies

/// Computes the outputs of a network's frozen layers, called features. The rounding of an image's features may depend
/// on its batch, so each batch is a fixed range of the source. In Float32, the last one is padded to the same size.
struct FeatureExtractor: Sendable {
  static let batchSize = 10

  private let network: Network
  private let weights: [(name: String, value: Value)]
  private let source: FeatureSource

  init(network: Network, parameters: Parameters, source: FeatureSource) {
    self.network = network
    self.source = source
    weights = parameters.names.map { ($0, parameters[$0].value) }
  }

  var shape: Shape { network.featureShape }

  var imageCount: Int { source.imageCount }

  var size: Int { 4 * shape.count * imageCount }

  func size(ofBatches batches: Range<Int>) -> Int {
    let firstImage = batches.lowerBound * Self.batchSize
    let endImage = min(batches.upperBound * Self.batchSize, imageCount)
    return 4 * shape.count * (endImage - firstImage)
  }

  var batchCount: Int { (imageCount + Self.batchSize - 1) / Self.batchSize }

  /// A part of the features is computed by one worker while others compute the other parts.
  var batchesPerPart: Int { max(4, (batchCount + Self.maxParts - 1) / Self.maxParts) }

  /// A file is open for each part.
  private static let maxParts = 64

  /// Returns the features of a batch, in main memory, and perhaps padding after them.
  func features(ofBatch number: Int) throws -> Buffer {
    let first = number * Self.batchSize
    return try features(of: Array(first..<min(first + Self.batchSize, imageCount)))
  }

  /// Returns the features of at most `batchSize` images, and perhaps padding after them.
  func features(of indices: [Int]) throws -> Buffer {
    // Products in bfloat16 take each image alone, and so need no padding.
    let paddingCount = network.bfloat16LayerCount > 0 ? 0 : Self.batchSize - indices.count
    let padded = indices + [Int](repeating: indices[indices.count - 1], count: paddingCount)
    let parameters = Parameters(weights.map { ($0.name, Tensor($0.value.shape, $0.value.buffer)) })
    return try checkingDevice { network.forwardFeatures(try source.pixels(padded), parameters).buffer.inMainMemory }
  }

  func forEachBatch(
    _ batches: Range<Int>, _ progress: FeatureCache.ProgressHandler, _ body: (Buffer) throws -> Void
  ) throws {
    for number in batches {
      // Workers take the parts in their order, so that the earlier images are done, or are with other workers.
      try progress(
        FeatureProgress(activity: "features of frozen layers", images: (number * Self.batchSize, imageCount)))
      try body(features(ofBatch: number))
    }
  }

  /// The digest of the features of an image of noise. Machines that round differently do not share files.
  static func roundingDigest(network: Network, parameters: Parameters) throws -> String {
    let noise = FeatureSource(name: "noise", imageCount: 1) { [shape = network.inputShape] indices in
      var random = RandomGenerator(seed: 0)
      return Tensor(Shape([indices.count] + shape.sizes), random.uniforms(indices.count * shape.count, in: -1...1))
    }
    return try FeatureExtractor(network: network, parameters: parameters, source: noise).features(ofBatch: 0)
      .withBytes { BLAKE2b($0).hexDigest }
  }

  func key(source: String, part: Int) -> String {
    var hash = BLAKE2b()
    hash.update("heatsweep features 4\n\(source) \(shape) \(imageCount)\n\(self.source.name) \(part)\n")
    return hash.hexDigest
  }
}

/// Returns a value that may be kept, or throws the error of the device, after which the value would be undefined.
func checkingDevice<Value>(_ compute: () throws -> Value) throws -> Value {
  let value = try compute()
  try DefaultDevice.current?.throwPendingError()
  return value
}

/// Images whose features are computed.
struct FeatureSource: Sendable {
  /// The name of the images, which is unique among those that are made from a dataset.
  let name: String

  let imageCount: Int

  /// Returns the images at some indices: batch x height x width x channels, from -1 (black) to 1 (white).
  let pixels: @Sendable ([Int]) throws -> Tensor
}

extension FeatureSource {
  init(_ images: DistinctImages, for network: Network) {
    let channels = network.imageChannels
    let sizes = network.inputShape.sizes
    self.init(name: "images", imageCount: images.count) { indices in
      Tensor(Shape([indices.count] + sizes), indices.flatMap { images.pixels(of: $0, channels: channels) })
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
