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

  /// Returns the penalty of each cell of a map: batch x rows x columns.
  package func penalties(_ geometry: MapGeometry) -> Tensor {
    tensor(for: .penalties(geometry))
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
    masks.requests.all.withLock { _ = $0.insert(request) }
    let value = prepared[request] ?? compute(request)
    return Tensor(value.shape, value.buffer)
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
