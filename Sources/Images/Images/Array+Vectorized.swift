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
      for index in 0..<count {
        target[index] = transform(source[index])
      }
      resultCount = count
    }
  }
}
