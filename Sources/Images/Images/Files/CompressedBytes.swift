import CZlib
import Foundation

/// The bytes of an image, compressed by zlib. Each is stored as the difference from the corresponding byte of the
/// previous pixel, as in PNG files.
package struct CompressedBytes: Codable, Sendable, Equatable {
  private let data: Data

  /// Higher levels take several times as long, and save a few percent.
  private static let level: Int32 = 1

  package init(_ bytes: [UInt8], channels: Int = 1) {
    let differences = bytes.indices.map { bytes[$0] &- ($0 < channels ? 0 : bytes[$0 - channels]) }
    var size = compressBound(uLong(bytes.count))
    var compressed = [UInt8](repeating: 0, count: Int(size))
    let status = compress2(&compressed, &size, differences, uLong(bytes.count), Self.level)
    precondition(status == Z_OK, "no memory to compress an image")
    data = Data(compressed.prefix(Int(size)))
  }

  /// Returns the bytes, or `nil` unless there are exactly `count`. Never allocates more.
  package func bytes(count: Int, channels: Int = 1) -> [UInt8]? {
    var bytes = [UInt8](repeating: 0, count: count)
    var size = uLong(count)
    guard uncompress(&bytes, &size, [UInt8](data), uLong(data.count)) == Z_OK, size == count else { return nil }
    for index in bytes.indices.dropFirst(channels) {
      bytes[index] &+= bytes[index - channels]
    }
    return bytes
  }
}

extension [Float] {
  /// The square roots of numbers from 0 to 1 as bytes, which keeps small numbers precise. NaN counts as 0.
  package var squareRootBytes: [UInt8] {
    map { $0 > 0 ? UInt8((Swift.min($0, 1).squareRoot() * 255).rounded()) : 0 }
  }
}

extension [UInt8] {
  /// The inverse of `squareRootBytes`.
  package var squaredFractions: [Float] {
    map { Float($0) * Float($0) / (255 * 255) }
  }
}
