import Foundation
import Microkernels
import Synchronization

/// Contiguous Float32 elements in main memory from `BufferPool`, or elements in the memory of a device.
///
/// The class is `@unchecked Sendable` because shared buffers are immutable: after the kernel that allocated a buffer
/// has returned, only a kernel that holds the only reference may overwrite it (`reusing`). A lock protects `cache`.
package final class Buffer: @unchecked Sendable {
  package let count: Int

  /// The address of the `count` elements, or `invalidPointer` if they are on a device. It is valid while the buffer
  /// lives.
  ///
  /// Kernels use unsafe pointers throughout, so that their loops are vectorized without bounds checks. A kernel's
  /// pointer parameters point into buffers that its caller keeps alive.
  package let pointer: UnsafeMutablePointer<Float>

  /// The device memory that holds the elements; `nil` if they are in main memory.
  package let deviceMemory: (any DeviceMemory)?

  /// The size of the block from the pool, in floats; 0 if the buffer has no such block.
  private let capacity: Int

  private let cache = Mutex<[CacheKey: Buffer]>([:])

  /// Creates a buffer in main memory with undefined contents. The caller must write every element.
  package init(uninitialized count: Int) {
    precondition(count >= 0, "a buffer's count must not be negative")
    self.count = count
    deviceMemory = nil
    let block = BufferPool.acquire(capacity: BufferPool.capacity(for: count))
    capacity = block.capacity
    pointer = block.pointer.bindMemory(to: Float.self, capacity: capacity)
  }

  /// Creates a buffer for elements that a device has computed or copied.
  package init(_ memory: any DeviceMemory, count: Int) {
    self.count = count
    deviceMemory = memory
    capacity = 0
    pointer = Self.invalidPointer
  }

  /// An address in the first page, which is never mapped: a kernel that reads it by mistake crashes instead of
  /// computing wrong values. The force-unwrap cannot fail, since the address is not zero.
  private static var invalidPointer: UnsafeMutablePointer<Float> { UnsafeMutablePointer(bitPattern: 64)! }

  package convenience init(repeating value: Float, count: Int) {
    self.init(uninitialized: count)
    pointer.update(repeating: value, count: count)
  }

  package convenience init(_ values: [Float]) {
    self.init(uninitialized: values.count)
    values.withUnsafeBufferPointer { source in
      if let base = source.baseAddress { pointer.update(from: base, count: values.count) }
    }
  }

  /// Copies a buffer to new main memory. If a device has the elements, waits for that device.
  package convenience init(copying other: Buffer) {
    self.init(uninitialized: other.count)
    if let memory = other.deviceMemory {
      memory.copy(to: UnsafeMutableRawBufferPointer(start: pointer, count: 4 * count))
    } else {
      pointer.update(from: other.pointer, count: other.count)
    }
  }

  deinit {
    if deviceMemory == nil { BufferPool.release(UnsafeMutableRawPointer(pointer), capacity: capacity) }
  }

  package var inMainMemory: Buffer { deviceMemory == nil ? self : Buffer(copying: self) }

  package var array: [Float] { withBytes { Array($0.bindMemory(to: Float.self)) } }

  /// Calls `body` with the bytes of the elements, which are copied first if they are on a device. The pointer is valid
  /// only during the call.
  package func withBytes<Result>(_ body: (UnsafeRawBufferPointer) throws -> Result) rethrows -> Result {
    let buffer = inMainMemory
    return try withExtendedLifetime(buffer) {
      try body(UnsafeRawBufferPointer(start: buffer.pointer, count: 4 * count))
    }
  }

  /// Accesses one element. If the buffer is on a device, each access copies all elements, so use `array` to read
  /// several.
  package subscript(index: Int) -> Float {
    precondition(index >= 0 && index < count, "buffer index out of range")
    return deviceMemory == nil ? pointer[index] : array[index]
  }

  package var isFinite: Bool {
    guard deviceMemory == nil else { return [self].areFinite }
    return withBytes { bytes in
      // Infinity and NaN have all bits of the exponent set. The loop has no early exit, so that it is vectorized.
      let exponentBits: UInt32 = 0x7F80_0000
      return bytes.bindMemory(to: Float.self).reduce(0) { max($0, $1.bitPattern & exponentBits) } != exponentBits
    }
  }
}

extension Buffer {
  /// Returns the result of `compute`, which is cached under the key for the lifetime of this buffer.
  func cached(_ key: CacheKey, compute: () -> Buffer) -> Buffer {
    if let known = cache.withLock({ $0[key] }) { return known }
    let computed = compute()
    if computed.deviceMemory?.isValid != false { cache.withLock { $0[key] = computed } }
    return computed
  }

  func isCached(_ key: CacheKey) -> Bool {
    cache.withLock { $0[key] != nil }
  }

  /// Returns a buffer for a result of the operand's size. If the operand is not shared, its own memory is reused, which
  /// is probably in the CPU's cache.
  static func reusing(_ operand: inout Buffer) -> Buffer {
    guard isKnownUniquelyReferenced(&operand) else { return Buffer(uninitialized: operand.count) }
    // The cached results become outdated, since the caller overwrites the contents.
    operand.cache.withLock { $0 = [:] }
    return operand
  }
}

/// A result that is computed from a buffer's contents and cached with it.
enum CacheKey: Hashable {
  /// The transformed weights for the forward pass or, transposed, for the gradient with respect to the input.
  case winogradWeights(TileSize, inputChannels: Int, outputChannels: Int, isTransposed: Bool)

  /// The weights of a dense layer, rounded and arranged for one product.
  case bfloat16(BFloat16Product.Settings)

  /// The weights of a dense layer or a convolution, as the right operand of an `IntegerProduct`.
  case int16(inner: Int)

  /// The same elements on a device.
  case copy(on: ObjectIdentifier)

  /// The elements of a device's buffer as bfloat16 instead of Float32, or the reverse.
  case converted
}

/// The memory of released buffers, kept for new ones, so that training steps after the first allocate nothing from the
/// system.
///
/// Free blocks are grouped by capacity, which is rounded up so that few sizes exist. Blocks are aligned to 64 bytes,
/// the width of a cache line and of the widest vector register.
enum BufferPool {
  private static let hugePageSize = 2 << 20

  /// The minimum number of bytes that the pool requests from the system. Unused bytes take no physical memory.
  private static let minAllocationSize = 32 << 20

  /// The pool's free memory. The type is `@unchecked Sendable`, since the pointers have no other owner.
  private struct FreeLists: @unchecked Sendable {
    var blocks: [Int: [UnsafeMutableRawPointer]] = [:]
    private var unused = UnsafeMutableRawBufferPointer.allocate(byteCount: 0, alignment: 1)

    /// Allocates a block on huge pages, since convolutions access scattered cache lines, which would cause TLB misses
    /// with small pages.
    mutating func allocate(byteCount: Int) -> UnsafeMutableRawPointer {
      if unused.count < byteCount {
        // What remains of the previous allocation is too small, and is not used.
        let size = max(minAllocationSize, (byteCount + hugePageSize - 1) / hugePageSize * hugePageSize)
        unused = .allocate(byteCount: size, alignment: hugePageSize)
        // A failure, as on systems without huge pages, affects only the speed.
        _ = madvise(unused.baseAddress, size, MADV_HUGEPAGE)
      }
      defer { unused = .init(rebasing: unused[byteCount...]) }
      // Capacities are never zero, so there is a base address.
      return unused.baseAddress!
    }
  }

  private static let free = Mutex(FreeLists())

  /// Returns the size of the block for `count` floats. It is a multiple of 16, so that all blocks stay aligned, and is
  /// rounded up to one of at most four sizes per power of two.
  static func capacity(for count: Int) -> Int {
    guard count > 16 else { return 16 }
    let power = Int.bitWidth - (count - 1).leadingZeroBitCount
    let step = max(16, 1 << max(0, power - 3))
    return (count + step - 1) / step * step
  }

  /// Returns a block with at least this capacity. A large request also takes a larger block, since each batch size,
  /// such as that of an epoch's last one, would otherwise keep memory of its own.
  static func acquire(capacity: Int) -> Block {
    let maxCapacity = capacity * MemoryLayout<Float>.stride < hugePageSize ? capacity : 2 * capacity
    return free.withLock { lists in
      var size = capacity
      while size <= maxCapacity {
        if let reused = lists.blocks[size]?.popLast() { return Block(pointer: reused, capacity: size) }
        size = Self.capacity(for: size + 1)
      }
      return Block(pointer: lists.allocate(byteCount: capacity * MemoryLayout<Float>.stride), capacity: capacity)
    }
  }

  static func release(_ pointer: UnsafeMutableRawPointer, capacity: Int) {
    let block = Block(pointer: pointer, capacity: capacity)
    free.withLock { $0.blocks[capacity, default: []].append(block.pointer) }
  }

  /// A block of memory that is passed into or out of the lock. The type is `@unchecked Sendable`, since a block has a
  /// single owner.
  struct Block: @unchecked Sendable {
    let pointer: UnsafeMutableRawPointer
    let capacity: Int
  }
}
