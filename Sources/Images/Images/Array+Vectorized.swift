import Glibc

extension Array {
  /// Does what `map` does, in a loop that the compiler vectorizes. Photographs have millions of values.
  @inline(__always) @inlinable package func vectorMap<Value: BitwiseCopyable>(_ transform: (Element) -> Value)
    -> [Value]
  {
    withUnsafeBufferPointer { $0.vectorMap(transform) }
  }
}

extension UnsafeBufferPointer {
  @inline(__always) @inlinable package func vectorMap<Value: BitwiseCopyable>(_ transform: (Element) -> Value)
    -> [Value]
  {
    [Value](unsafeUninitializedCapacity: count) { result, resultCount in
      // Local pointers cannot change in the loop, unlike the buffer that the closure is given.
      guard let source = baseAddress, let target = result.baseAddress else { return }
      preferHugePages(in: UnsafeMutableRawBufferPointer(result))
      for index in 0..<count {
        target[index] = transform(source[index])
      }
      resultCount = count
    }
  }
}

/// Asks for huge pages in memory that is about to be written, as NumPy does. Faulting in small pages would take longer
/// than decoding a photograph.
@usableFromInline package func preferHugePages(in memory: UnsafeMutableRawBufferPointer) {
  let size = 2 << 20
  guard memory.count >= 2 * size, let start = memory.baseAddress else { return }
  let skipped = -Int(bitPattern: start) & (size - 1)
  madvise(start + skipped, (memory.count - skipped) / size * size, MADV_HUGEPAGE)
}
