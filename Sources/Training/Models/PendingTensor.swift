import Autodiff
import Images
import Kernels
import Parallelism
import Processes

/// An input for which all work in main memory is done, perhaps by a `Prefetcher`. Only the thread that uses the device
/// completes it, so that no other one gets the device's errors.
package struct PendingTensor {
  /// Returns the tensor on the default device.
  package let tensor: () throws -> Tensor

  package init(_ tensor: @escaping () throws -> Tensor) {
    self.tensor = tensor
  }

  package init(_ shape: Shape, _ buffer: Buffer) {
    tensor = { Tensor(shape, buffer) }
  }

  /// Stacks images of one shape along a new first axis. They travel to a device as bytes if that changes no pixel.
  /// - Parameter sample: returns the values of the sample at a position. Called on the threads of the kernels.
  package init(stacking count: Int, of shape: Shape, sample: (Int) -> [Float]) {
    let batchShape = Shape([count] + shape.sizes)
    let isOnDevice = DefaultDevice.current != nil
    let isForDevice = isOnDevice || Prefetcher.isLoadingAhead
    let buffer = Buffer(uninitialized: batchShape.count)
    // A device waits for a batch that was not loaded ahead, so that all free cores load it.
    let threads = isOnDevice ? Prefetcher.forDefaultDevice.threads : Threads.count
    let bytes = Threads.map(count, threads: threads) { position -> [UInt8]? in
      let values = sample(position)
      precondition(values.count == shape.count, "\(values.count) values cannot have the shape \(shape)")
      // Each thread writes another part of the buffer.
      (buffer.pointer + position * values.count).update(from: values, count: values.count)
      return isForDevice ? Intensities.bytes(exactly: values) : nil
    }
    guard !bytes.contains(where: { $0 == nil }) else {
      self.init(batchShape, buffer)
      return
    }
    let all = bytes.reduce(into: [UInt8]()) { $0 += $1 ?? [] }
    self.init {
      let halves = all.withUnsafeBufferPointer { DefaultDevice.current?.buffer(dividing: $0, by: 127.5) }
      return halves.map { Tensor(batchShape, $0) - 1 }
        ?? Tensor(batchShape, Intensities.uint8(all).normalized(in: all.indices))
    }
  }
}

extension Prefetcher {
  /// The maximum number of threads, each of which holds a batch in memory.
  package static let maxThreads = 8

  /// A prefetcher on the cores that are free while the default device computes. With the CPU, none are.
  package static var forDefaultDevice: Prefetcher {
    Prefetcher(threads: DefaultDevice.current == nil ? 0 : min(AvailableCores.count, maxThreads))
  }
}
