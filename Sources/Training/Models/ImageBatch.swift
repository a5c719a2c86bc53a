import Autodiff
import Images
import Kernels
import Networks

/// A few images, and what has been computed from them so far. All models that classify the batch share it, so that
/// layers with the same weights, and equal steps, run once.
package final class ImageBatch {
  /// The number of images on the CPU, which needs no more memory than a training step. See also `limited(_:pixels:)`.
  package static let size = 16

  package let count: Int
  private let makeImages: () throws -> [ImageDataset]
  private let stored: (any StoredOutputs)?
  private var knownImages: [ImageDataset]?
  private var knownContrasts: [Float]?
  private var loadedPixels: PendingTensor?
  private var outputs: [(network: FittedNetwork, layer: Int, output: Tensor)] = []
  private var changes: [String: [ChangedImage]] = [:]
  private var batchesAfterSteps: [String: ImageBatch] = [:]

  /// - Parameters:
  ///   - images: datasets of one image each.
  ///   - stored: outputs of frozen layers for these images, which are then not computed again.
  package convenience init(_ images: [ImageDataset], stored: (any StoredOutputs)? = nil) {
    self.init(count: images.count, images: { images }, stored: stored)
  }

  package convenience init(_ dataset: ImageDataset, _ indices: some Sequence<Int>, stored: (any StoredOutputs)? = nil) {
    self.init(indices.map { dataset.subset([$0]) }, stored: stored)
  }

  private init(count: Int, images: @escaping () throws -> [ImageDataset], stored: (any StoredOutputs)?) {
    self.count = count
    self.stored = stored
    makeImages = images
  }

  /// Divides `0..<count` into the ranges of batches.
  package static func ranges(_ count: Int, size: Int) -> [Range<Int>] {
    stride(from: 0, to: count, by: size).map { $0..<min(count, $0 + size) }
  }

  /// Divides `0..<count` into the ranges of batches that some networks compute without gradients.
  package static func ranges(_ count: Int, for networks: [FittedNetwork]) -> [Range<Int>] {
    ranges(count, size: size(for: networks.map(\.network)))
  }

  /// Returns the number of images that some networks get at a time. On a device, each batch costs a wait, and small
  /// ones leave most of it idle. So a batch takes up to a quarter of its memory, which several workers may share.
  /// - Parameter minimum: the result on the CPU, unless the images are large.
  /// - Returns: at most the minimum, or a divisor of `maxSize`.
  package static func size(for networks: [Network], needsGradients: Bool = false, minimum: Int = size) -> Int {
    let minimum = limited(minimum, pixels: networks.map { $0.imageHeight * $0.imageWidth }.max() ?? 1)
    guard let device = DefaultDevice.current, !networks.isEmpty else { return minimum }
    let limits = networks.map { network in
      let allValues = network.layers.reduce(0) { $0 + Double($1.shape.count) }
      let valuesPerImage = 3 * network.peakValueCount + (needsGradients ? allValues : 0)
      let loadedCount = Double(max(network.inputShape.count, network.featureShape.count))
      return min(Double(device.memorySize / 4) / (4 * valuesPerImage), maxValueCount / loadedCount)
    }
    return (0...4).map { maxSize >> $0 }.first { size in limits.allSatisfy { Double(size) <= $0 } } ?? minimum
  }

  /// Returns how many images are held at a time instead of `count`: no more pixels than that many have at 512 x 512,
  /// but at least one image.
  package static func limited(_ count: Int, pixels: Int) -> Int {
    max(min(count, count * 512 * 512 / pixels), 1)
  }

  package static let maxSize = 320

  /// Limits the pixels or features of a batch in main memory: 160 color images of 224 x 224 pixels.
  package static let maxValueCount = 25e6

  /// Returns the images of the batch, each as a dataset of one image.
  package func images() throws -> [ImageDataset] {
    let images = try knownImages ?? makeImages()
    knownImages = images
    return images
  }

  /// Returns the contrast of each image, which the `OODDetector` of every model needs.
  func contrasts() throws -> [Float] {
    let contrasts = try knownContrasts ?? images().map { $0.contrast(of: 0) }
    knownContrasts = contrasts
    return contrasts
  }

  /// Returns a batch for each image, which computes all outputs again.
  func separated() throws -> [ImageBatch] {
    try images().map { ImageBatch([$0]) }
  }

  /// Returns the first images as the input of a network: count x height x width x channels, from -1 to 1.
  package func pixels(for network: Network, count: Int = .max) throws -> Tensor {
    let count = min(count, self.count)
    return try loadPixels().tensor().sliced(0..<count, axis: 0).broadcast(to: Shape([count] + network.inputShape.sizes))
  }

  /// Reads the pixels in the channels of the images, unless that was done before.
  @discardableResult package func loadPixels() throws -> PendingTensor {
    if let loadedPixels { return loadedPixels }
    let images = try images()
    let format = images[0].format
    let pixels = PendingTensor(stacking: count, of: [format.height, format.width, format.channels]) {
      images[$0].pixels(of: 0, channels: format.channels)
    }
    loadedPixels = pixels
    return pixels
  }
  /// Returns the output of a layer at or after `FittedNetwork.featureLayerIndex`.
  package func output(of layer: Int, in network: FittedNetwork) throws -> Tensor {
    guard layer != Network.imagesIndex else { return try pixels(for: network.network) }
    if let known = outputs.first(where: { $0.layer == layer && $0.network.sharesOutput(of: layer, with: network) }) {
      return known.output
    }
    let output = try stored?.output(of: layer, in: network) ?? computeOutput(of: layer, in: network)
    outputs.append((network, layer, output))
    return output
  }

  /// Starts from the latest output that other networks may have in common with this one.
  private func computeOutput(of layer: Int, in network: FittedNetwork) throws -> Tensor {
    let starts = [network.featureLayerIndex, network.localizerInputIndex].compactMap(\.self)
    let start = starts.filter { network.network.canCompute(layer, after: $0) }.max() ?? Network.imagesIndex
    return network.network.output(of: layer, try output(of: start, in: network), after: start, network.parameters)
  }

  /// Returns what a step does to each image.
  package func changes(by step: any ImageStep) throws -> [ChangedImage] {
    let changed = try changes[step.identity] ?? step.apply(to: self)
    changes[step.identity] = changed
    return changed
  }

  /// Returns the images after a step, which runs only when they are needed.
  /// - Precondition: this batch outlives the result.
  package func applying(_ step: any ImageStep) -> ImageBatch {
    if let known = batchesAfterSteps[step.identity] { return known }
    // The reference is unowned, since this batch holds the new one.
    let batch = ImageBatch(
      count: count, images: { [unowned self] in try changes(by: step).map { try $0.image() } },
      stored: stored?.after(step))
    batchesAfterSteps[step.identity] = batch
    return batch
  }
}

extension ImageFormat {
  /// See `ImageBatch.limited(_:pixels:)`.
  package func limited(_ count: Int) -> Int { ImageBatch.limited(count, pixels: pixelsPerImage) }

  /// Divides `0..<count` into batches, of which there is only one unless the images are large.
  package func batches(of count: Int) -> [Range<Int>] { ImageBatch.ranges(count, size: limited(count)) }
}

/// The outputs of frozen layers for the images of a batch, which were computed before.
package protocol StoredOutputs {
  /// Returns the output of a layer, or `nil` if it is not stored.
  func output(of layer: Int, in network: FittedNetwork) throws -> Tensor?

  /// Returns the outputs for the same images after a step, or `nil` if there are none.
  func after(_ step: any ImageStep) -> (any StoredOutputs)?
}
