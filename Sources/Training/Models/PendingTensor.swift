import Autodiff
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

  /// Stacks samples of one shape along a new first axis.
  /// - Parameter sample: returns the values of the sample at a position. Called on the threads of the kernels.
  package init(stacking count: Int, of shape: Shape, sample: (Int) -> [Float]) {
    let buffer = Buffer(uninitialized: count * shape.count)
    _ = Threads.map(count) { position in
      let values = sample(position)
      precondition(values.count == shape.count, "\(values.count) values cannot have the shape \(shape)")
      // Each thread writes another part of the buffer.
      (buffer.pointer + position * values.count).update(from: values, count: values.count)
    }
    self.init(Shape([count] + shape.sizes), buffer)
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
