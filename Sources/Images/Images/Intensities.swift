import Foundation

/// The intensities of images in 8 or 16 bits.
package enum Intensities: Sendable {
  case uint8([UInt8])
  case uint16([UInt16])

  /// Little-endian values, for example in a file that is mapped into memory.
  case data(Data, bits: Int)

  package var count: Int { withUnsafeBytes { $0.count } / (bits / 8) }

  package var bits: Int {
    switch self {
    case .uint8: 8
    case .uint16: 16
    case .data(_, let bits): bits
    }
  }

  /// Calls `body` with the bytes of the values, which are little-endian on all processors that the program supports.
  package func withUnsafeBytes<Result>(_ body: (UnsafeRawBufferPointer) throws -> Result) rethrows -> Result {
    switch self {
    case .uint8(let values): try values.withUnsafeBytes(body)
    case .uint16(let values): try values.withUnsafeBytes(body)
    case .data(let data, _): try data.withUnsafeBytes(body)
    }
  }

  private func withValues<Result>(
    uint8: (UnsafeBufferPointer<UInt8>) -> Result, uint16: (UnsafeBufferPointer<UInt16>) -> Result
  ) -> Result {
    // 16-bit values need aligned memory, which mapped files, arrays and large `Data` have.
    withUnsafeBytes { bytes in
      bits == 8 ? bytes.withMemoryRebound(to: UInt8.self, uint8) : bytes.withMemoryRebound(to: UInt16.self, uint16)
    }
  }

  /// Returns the values in a range, scaled to 0...255 and rounded.
  package func bytes(in range: Range<Int>) -> [UInt8] {
    withValues(uint8: { Array($0[range]) }, uint16: { $0[range].map { UInt8((UInt32($0) + 128) / 257) } })
  }

  /// Returns some intensities as network input: from -1, black, to 1, white.
  package func normalized(in range: Range<Int>) -> [Float] {
    func normalized(_ values: Slice<UnsafeBufferPointer<some UnsignedInteger>>, middle: Float) -> [Float] {
      // Unlike `map`, a loop without checks of the capacity is vectorized. It initializes every element.
      [Float](unsafeUninitializedCapacity: values.count) { result, count in
        for index in 0..<values.count {
          result[index] = Float(values.base[values.startIndex &+ index]) / middle - 1
        }
        count = values.count
      }
    }

    precondition(range.lowerBound >= 0 && range.upperBound <= count, "\(range) is out of range")
    return withValues(
      uint8: { normalized($0[range], middle: 127.5) }, uint16: { normalized($0[range], middle: 32767.5) })
  }

  /// Rounds values from -1, black, to 1, white.
  init(normalized values: [Float], bits: Int) {
    let middle: Float = bits == 8 ? 127.5 : 32767.5
    // After adding 2^23, the lowest bits of a float are those of the integer. Unlike a conversion, that is vectorized.
    let levels = values.vectorMap { (((min(max($0, -1), 1) + 1) * middle).rounded() + 0x1p23).bitPattern }
    self =
      bits == 8
      ? .uint8(levels.vectorMap { UInt8(truncatingIfNeeded: $0) })
      : .uint16(levels.vectorMap { UInt16(truncatingIfNeeded: $0) })
  }

  /// Returns the 8-bit intensities of which `normalized` gives exactly these values; `nil` if there are none.
  package static func bytes(exactly values: [Float]) -> [UInt8]? {
    let levels = Intensities(normalized: values, bits: 8)
    let isExact = levels.normalized(in: values.indices).withUnsafeBytes { rounded in
      values.withUnsafeBytes { $0.isEmpty || memcmp($0.baseAddress!, rounded.baseAddress!, $0.count) == 0 }
    }
    return isExact ? levels.bytes(in: values.indices) : nil
  }

  /// The mean of the channels of each pixel.
  package static func gray(_ values: [Float], channels: Int) -> [Float] {
    guard channels > 1 else { return values }
    return stride(from: 0, to: values.count, by: channels).map { pixel in
      var sum: Float = 0
      for channel in pixel..<pixel + channels {
        sum += values[channel]
      }
      return sum / Float(channels)
    }
  }

  /// Returns some intensities as `uint8` or `uint16`.
  package func slice(_ range: Range<Int>) -> Intensities {
    withValues(uint8: { .uint8(Array($0[range])) }, uint16: { .uint16(Array($0[range])) })
  }

  /// White stays white. Each value is repeated `copies` times, which gives gray images several channels.
  package func converted(bits: Int, copies: Int) -> Intensities {
    guard bits == 16 else { return .uint8(bytes(in: 0..<count).repeatingEach(copies)) }
    let values = withValues(uint8: { $0.map { UInt16($0) * 257 } }, uint16: { Array($0) })
    return .uint16(values.repeatingEach(copies))
  }

  init(encoded bytes: [UInt8], bits: Int) {
    self = bits == 8 ? .uint8(bytes) : .uint16(bytes.withUnsafeBytes { Array($0.bindMemory(to: UInt16.self)) })
  }
}

extension [UInt8] {
  /// Paints a rectangle into the bytes of images. In 16 bits, the level `257 * value` has that value in both bytes.
  /// - Parameters:
  ///   - start: the index of the image's first byte.
  ///   - width: the width of the image, in pixels.
  ///   - pattern: a value from 0 to 255 per pixel of the rectangle, row by row; `nil` for white.
  package mutating func paint(
    _ rectangle: PixelRectangle, start: Int = 0, width: Int, bytesPerPixel: Int = 1, pattern: [UInt8]? = nil
  ) {
    for (row, y) in rectangle.rows.enumerated() {
      for (column, x) in rectangle.columns.enumerated() {
        let pixel = start + (y * width + x) * bytesPerPixel
        for byte in pixel..<pixel + bytesPerPixel {
          self[byte] = pattern?[row * rectangle.columns.count + column] ?? .max
        }
      }
    }
  }
}

extension Intensities: Equatable {
  package static func == (first: Intensities, second: Intensities) -> Bool {
    first.bits == second.bits && first.count == second.count
      && first.withUnsafeBytes { first in second.withUnsafeBytes { first.elementsEqual($0) } }
  }
}

extension Array where Element: Numeric {
  /// Returns each value several times in a row, which gives a gray image several channels.
  package func repeatingEach(_ copies: Int) -> [Element] {
    guard copies > 1 else { return self }
    var repeated = [Element](repeating: 0, count: count * copies)
    for copy in 0..<copies {
      for index in indices {
        repeated[index * copies + copy] = self[index]
      }
    }
    return repeated
  }
}
