import Foundation

/// The calibrated logit of each class for the test images.
package struct ClassLogits: Sendable, Equatable {
  /// The logits, images x classes.
  package let values: [Float]

  package let classCount: Int

  package init(_ values: [Float], classCount: Int) {
    self.values = values
    self.classCount = classCount
  }

  /// Stores the logits of some decisions; `nil` if there are none.
  package init?(of decisions: [Decision]) {
    guard let first = decisions.first else { return nil }
    self.init(decisions.flatMap(\.logits), classCount: first.logits.count)
  }

  package var imageCount: Int { values.count / classCount }

  /// The logit of each class for the image at `index`; empty if none are stored.
  package subscript(index: Int) -> ArraySlice<Float> {
    index < imageCount ? values[index * classCount..<(index + 1) * classCount] : []
  }

  /// Returns the probability of each class for the image at `index`; empty if no logits are stored.
  package func probabilities(of index: Int) -> [Float] {
    Statistics.probabilities(logits: self[index])
  }
}

/// Logits are encoded as little-endian Float32 numbers. In JSON, their Base64 text has a third of the size of
/// decimal numbers.
extension ClassLogits: Codable {
  private enum CodingKeys: CodingKey {
    case classCount, values
  }

  package init(from decoder: any Decoder) throws {
    let container = try decoder.container(keyedBy: CodingKeys.self)
    classCount = try container.decode(Int.self, forKey: .classCount)
    let bytes = try container.decode(Data.self, forKey: .values)
    guard classCount > 0, bytes.count.isMultiple(of: 4), (bytes.count / 4).isMultiple(of: classCount) else {
      throw DecodingError.dataCorruptedError(
        forKey: .values, in: container, debugDescription: "\(bytes.count) bytes for \(classCount) classes")
    }
    values = [Float](unsafeUninitializedCapacity: bytes.count / 4) { buffer, count in
      count = bytes.copyBytes(to: buffer) / 4
    }
  }

  package func encode(to encoder: any Encoder) throws {
    var container = encoder.container(keyedBy: CodingKeys.self)
    try container.encode(classCount, forKey: .classCount)
    try container.encode(values.withUnsafeBytes { Data($0) }, forKey: .values)
  }
}
