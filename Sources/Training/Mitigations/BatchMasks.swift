import Attribution
import Autodiff
import Images
import Kernels
import Networks
import Synchronization

/// The masks of the images of a batch.
///
/// Only a loss knows the resolutions in which it needs them. Those that it has requested of earlier batches are
/// computed when a batch is created, so that this work is done by the threads of the data loader.
package struct BatchMasks {
  fileprivate enum Request: Hashable {
    case penalties(MapGeometry)
    case regionFractions(MapGeometry)
  }

  /// The requests so far, which all batches of a training share.
  final class Requests: Sendable {
    fileprivate let all = Mutex<Set<Request>>([])
  }

  let masks: MitigationMasks

  /// The indices of the batch's images.
  let indices: [Int]

  /// Whether each image has a mask; `nil` if all images have a mask.
  package let hasMask: [Bool]?

  /// An image with a transformed mask for each position in the batch; `nil` without augmentation.
  private let augmented: ImageDataset?

  /// The masks of each image, if these belong to different labels; `nil` for an image without one.
  private var parts: [BatchMasks?] = []

  private var prepared: [Request: Value] = [:]

  init(masks: MitigationMasks, indices: [Int], augmented: ImageDataset?, hasMask: [Bool]?) {
    self.masks = masks
    self.indices = indices
    self.augmented = augmented
    self.hasMask = hasMask
    for request in masks.requests.all.withLock(\.self) {
      prepared[request] = compute(request)
    }
  }

  /// Joins the masks of single images, for losses that need only their `penalties`.
  /// - Parameter masks: those of any of the labels.
  package init(joining parts: [BatchMasks?], like masks: MitigationMasks) {
    self.masks = masks
    self.parts = parts
    indices = []
    augmented = nil
    hasMask = parts.map { $0 != nil }
  }

  /// Returns the penalty of each cell of a map: batch x rows x columns.
  package func penalties(_ geometry: MapGeometry) -> Tensor {
    guard !parts.isEmpty else { return tensor(for: .penalties(geometry)) }
    let empty = [Float](repeating: 0, count: geometry.cellCount)
    let cells = parts.flatMap { $0?.value(for: .penalties(geometry)).buffer.array ?? empty }
    return Tensor([parts.count, geometry.rows.cellCount, geometry.columns.cellCount], cells)
  }

  /// Returns the fractions of each cell of a map that show the background and each of the `MaskRegions`: batch x rows x
  /// columns x (1 + regions).
  package func regionFractions(_ geometry: MapGeometry) -> Tensor {
    tensor(for: .regionFractions(geometry))
  }

  /// Whether each pixel is irrelevant according to the mask that the loss uses.
  func irrelevantPixels(at position: Int) -> [Bool] {
    guard let augmented else { return masks.irrelevantPixels(of: indices[position]) }
    return masks.irrelevantPixels(maskOf: position, in: augmented, for: indices[position])
  }

  private func tensor(for request: Request) -> Tensor {
    let value = value(for: request)
    return Tensor(value.shape, value.buffer)
  }

  private func value(for request: Request) -> Value {
    masks.requests.all.withLock { _ = $0.insert(request) }
    return prepared[request] ?? compute(request)
  }

  private func compute(_ request: Request) -> Value {
    switch request {
    case .penalties(let geometry):
      let cells = indices.enumerated().flatMap { position, image -> [Float] in
        guard let augmented else { return masks.penalties(for: image, geometry) }
        return masks.penalties(maskOf: position, in: augmented, for: image, geometry)
      }
      return Value([indices.count, geometry.rows.cellCount, geometry.columns.cellCount], Buffer(cells))
    case .regionFractions(let geometry):
      let regions = MaskRegions(masks.images.format)
      let downsampling = AreaDownsampling(geometry)
      let masked = augmented ?? masks.maskedImages(masks.sources(of: indices))
      let fractions = indices.indices.flatMap { regions.fractions(of: masked.mask(of: $0), downsampling) }
      return Value(
        [indices.count, geometry.rows.cellCount, geometry.columns.cellCount, 1 + regions.count], Buffer(fractions))
    }
  }
}
