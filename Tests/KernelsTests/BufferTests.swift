import Foundation
import Kernels
import Synchronization
import Testing

@Suite struct BufferTests {
  @Test func `released memory is reused`() {
    // A size that no other test allocates, since tests share the pool.
    let count = 3_456_789
    let first = { UInt(bitPattern: Buffer(repeating: 1, count: count).pointer) }()
    let second = Buffer(repeating: 2, count: count)
    #expect(UInt(bitPattern: second.pointer) == first)
    let third = Buffer(repeating: 3, count: count)
    #expect(third.pointer != second.pointer)
    #expect(second[0] == 2 && second[count - 1] == 2)
  }

  @Test func `large block is reused for a smaller batch, but not for a small part of it`() {
    let first = { UInt(bitPattern: Buffer(uninitialized: 400_000_000).pointer) }()
    #expect(UInt(bitPattern: Buffer(uninitialized: 150_000_000).pointer) != first)
    #expect(UInt(bitPattern: Buffer(uninitialized: 250_000_000).pointer) == first)
  }

  @Test func `buffers of any size are disjoint and aligned`() {
    let buffers = (0..<200).map { Buffer(repeating: Float($0), count: $0) }
    for (value, buffer) in buffers.enumerated() {
      #expect(UInt(bitPattern: buffer.pointer) % 64 == 0)
      #expect(buffer.array == [Float](repeating: Float(value), count: value))
    }
  }

  @Test func `copies have their own memory`() {
    let buffer = Buffer([1, 2, 3])
    let copy = Buffer(copying: buffer)
    copy.pointer[0] = 9
    #expect(buffer.array == [1, 2, 3])
    #expect(copy.array == [9, 2, 3])
  }

  @Test(arguments: 0..<40) func `one infinite or NaN element makes a buffer not finite`(count: Int) {
    let values = (0..<count).map { Float($0 % 3 - 1) * .greatestFiniteMagnitude }
    #expect(Buffer(values).isFinite)
    for index in 0..<count {
      for value in [Float.nan, .infinity, -.infinity] {
        var broken = values
        broken[index] = value
        #expect(!Buffer(broken).isFinite)
      }
    }
  }
}

/// Tests that no kernel reads memory after releasing it to the pool, where another thread may acquire it.
@Suite struct BufferLifetimeTests {
  /// A thread that acquires free blocks, fills them with NaN and releases them, until it is stopped.
  private final class MemoryPoisoner: Sendable {
    private let isStopped = Atomic<Bool>(false)
    private let done = DispatchSemaphore(value: 0)

    init(sizes: [Int]) {
      let thread = Thread { [self] in
        while !isStopped.load(ordering: .relaxed) {
          for size in sizes {
            _ = Buffer(repeating: .nan, count: size)
          }
        }
        done.signal()
      }
      thread.start()
    }

    func stop() {
      isStopped.store(true, ordering: .relaxed)
      done.wait()
    }
  }

  /// Shapes for the ways in which convolutions and their gradients with respect to the weights are computed.
  @Test(arguments: [
    ConvolutionShape(batch: 2, height: 33, width: 35, inputChannels: 1, outputChannels: 16),
    ConvolutionShape(batch: 2, height: 52, width: 67, inputChannels: 16, outputChannels: 16),
    ConvolutionShape(batch: 4, height: 26, width: 33, inputChannels: 32, outputChannels: 64),
    ConvolutionShape(batch: 1, height: 7, width: 7, inputChannels: 64, outputChannels: 64),
    ConvolutionShape(
      batch: 2, height: 33, width: 35, inputChannels: 16, outputChannels: 32, window: Window(3, stride: 2, padding: 1)),
  ])
  func `convolutions never read released memory`(shape: ConvolutionShape) {
    let input = Buffer((0..<shape.inputCount).map { Float($0 % 7) - 3 })
    let weights = Buffer((0..<shape.weightCount).map { Float($0 % 5) - 2 })
    let cotangent = Buffer((0..<shape.outputCount).map { Float($0 % 3) - 1 })

    func results() -> [[Float]] {
      let output = ConvolutionDispatch.forward(input: input, weights: weights, shape: shape)
      let gradients = ConvolutionDispatch.gradients(
        input: input, weights: weights, cotangent: cotangent, poolingIndices: nil, shape: shape)
      return [output.array, gradients.input?.array ?? [], gradients.weights?.array ?? []]
    }

    let expected = results()
    // Each capacity of the pool up to four megabytes.
    let poisoner = MemoryPoisoner(sizes: (4..<20).flatMap { power in (4..<8).map { $0 << power } })
    defer { poisoner.stop() }
    for _ in 0..<40 {
      #expect(results() == expected)
    }
  }
}
