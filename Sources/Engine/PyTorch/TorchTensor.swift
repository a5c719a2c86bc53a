import Kernels
import Synchronization

/// A tensor of PyTorch: the memory of a buffer, whose elements are in the order of the indices, whatever the strides.
/// Most tensors are contiguous. The others save copies: weight gradients in PyTorch's own order, and broadcast values.
final class TorchTensor: DeviceMemory {
  let torch: TorchDevice

  /// PyTorch's handle of the tensor, or `nil` if an error has left it invalid; each use is then an error, too. Safe to
  /// share, since PyTorch's functions can be called on any thread.
  nonisolated(unsafe) let handle: TensorHandle?

  let sizes: [Int]
  let strides: [Int]
  let elementType: ElementType

  /// Whether the elements are in memory in the order of the indices, without gaps.
  let isContiguous: Bool

  /// The same elements as weights in PyTorch's order.
  let cachedWeights = Mutex<TorchTensor?>(nil)

  var device: any Device { torch }

  var isValid: Bool { handle != nil }

  var format: FloatFormat { elementType == .bfloat16 ? .bfloat16 : .float32 }

  var count: Int { sizes.reduce(1, *) }

  /// Whether each element has its own address in memory, without gaps between them.
  var isDense: Bool { isContiguous || StridedView(sizes: sizes, strides: strides).inverse != nil }

  /// An invalid tensor of the same sizes, which replaces this one if its elements could not be written.
  var invalidated: TorchTensor { TorchTensor(nil, on: torch, sizes: sizes, strides: strides, elementType) }

  /// - Parameter strides: the distance between neighbours along each axis; `nil` if the tensor is contiguous.
  init(
    _ handle: TensorHandle?, on torch: TorchDevice, sizes: [Int], strides: [Int]? = nil, _ type: ElementType = .float32
  ) {
    self.handle = handle
    self.torch = torch
    self.sizes = sizes
    elementType = type
    let contiguous = Shape(sizes).strides
    let strides = strides ?? contiguous
    // The stride of an axis with a single index has no effect. PyTorch still expects the stride that a contiguous
    // tensor would have.
    isContiguous = zip(sizes.indices, strides).allSatisfy { axis, stride in
      sizes[axis] < 2 || stride == contiguous[axis]
    }
    self.strides = isContiguous ? contiguous : strides
  }

  deinit {
    torch.delete(handle)
  }

  func copy(to target: UnsafeMutableRawBufferPointer) {
    torch.read(self, to: target)
  }
}
