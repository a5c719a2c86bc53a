import Foundation
import Kernels
import Networks

/// Finite numbers that are encoded as little-endian Float32, which takes less space in JSON than decimal numbers.
struct PackedFloats: Codable, Sendable {
  let values: [Float]

  init(_ values: [Float]) {
    self.values = values
  }

  init(from decoder: any Decoder) throws {
    values = try decoder.singleValueContainer().decode(Data.self).withUnsafeBytes { FloatFormat.float32.numbers($0) }
    guard values.allSatisfy(\.isFinite) else { throw WeightsError("a weight is not finite") }
  }

  func encode(to encoder: any Encoder) throws {
    var container = encoder.singleValueContainer()
    try container.encode(values.withUnsafeBytes { Data($0) })
  }
}
