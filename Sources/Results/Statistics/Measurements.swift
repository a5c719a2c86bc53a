import Foundation

/// A number per image, or NaN where it is undefined. The numbers are little-endian Float32, whose Base64 text has a
/// third of the size of decimal numbers.
package struct Measurements: Codable, Sendable, Equatable {
  private let bytes: Data

  package init(_ values: [Float]) {
    bytes = values.withUnsafeBytes { Data($0) }
  }

  package var values: [Float] {
    [Float](unsafeUninitializedCapacity: bytes.count / 4) { buffer, count in
      count = bytes.prefix(4 * buffer.count).copyBytes(to: buffer) / 4
    }
  }
}
