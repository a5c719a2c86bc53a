/// A format of floating-point numbers on a device or in files, which are little-endian.
package enum FloatFormat: Sendable {
  case float64, float32, float16

  /// The format that consists of the upper 16 bits of a Float32.
  case bfloat16

  /// The size of one number, in bytes.
  package var size: Int {
    switch self {
    case .float64: 8
    case .float32: 4
    case .float16, .bfloat16: 2
    }
  }

  /// Converts numbers, which may be unaligned, to Float32. An incomplete number at the end is ignored.
  /// - Parameter target: memory for `bytes.count / size` floats. It is a pointer, so that numbers can be decoded
  ///   directly into a buffer.
  package func decode(_ bytes: UnsafeRawBufferPointer, to target: UnsafeMutablePointer<Float>) {
    let count = bytes.count / size
    switch self {
    case .float64:
      for index in 0..<count {
        target[index] = Float(bytes.loadUnaligned(fromByteOffset: 8 * index, as: Double.self))
      }
    case .float32:
      UnsafeMutableRawBufferPointer(start: target, count: 4 * count).copyMemory(
        from: .init(rebasing: bytes[..<(4 * count)]))
    case .float16:
      for index in 0..<count {
        target[index] = Float(Float16(bitPattern: bytes.loadUnaligned(fromByteOffset: 2 * index, as: UInt16.self)))
      }
    case .bfloat16:
      for index in 0..<count {
        let upperHalf = bytes.loadUnaligned(fromByteOffset: 2 * index, as: UInt16.self)
        target[index] = Float(bitPattern: UInt32(upperHalf) << 16)
      }
    }
  }

  /// Returns the numbers in `bytes` as an array of Float32.
  package func numbers(_ bytes: UnsafeRawBufferPointer) -> [Float] {
    [Float](unsafeUninitializedCapacity: bytes.count / size) { target, count in
      count = bytes.count / size
      if let start = target.baseAddress { decode(bytes, to: start) }
    }
  }
}
