import Foundation
import Images
import Networks

/// The hashes of the images that a model has learned from and of their patients, by which later test images are
/// recognized.
///
/// They are sorted, so that they disclose neither the order nor the classes of the images.
package struct ImageHashes: Sendable, Hashable {
  /// The key of the hashes in the metadata of all kinds of model files.
  package static let key = "heatsweep_training_images"

  /// The key that marks a file whose model has learned from images without their hashes.
  private static let incompleteKey = "heatsweep_omits_hashes"

  /// The bytes of a hash in a file, rounded up. JSON may add a backslash to each character of Base64.
  package static let maxBytesPerHash = 22

  /// Eight little-endian bytes per hash.
  private let bytes: Data

  /// Whether the model has learned from further images, whose hashes an export has left out.
  package private(set) var isIncomplete = false

  package init(isIncomplete: Bool = false) {
    bytes = Data()
    self.isIncomplete = isIncomplete
  }

  package init(of images: ImageDataset) {
    self.init(Set(images.hashes.joined()).union(images.patientHashes.joined()))
  }

  package init(unionOf all: [ImageHashes]) {
    self.init(Set(all).reduce(into: Set<UInt64>()) { $0.formUnion($1.values) })
    isIncomplete = all.contains(where: \.isIncomplete)
  }

  /// Reads the metadata of a file. Those of other programs have no hashes.
  /// - Parameter name: the name of the file, for the message.
  package init(metadata: [String: String], of name: String) throws {
    guard let bytes = Data(base64Encoded: metadata[Self.key] ?? ""), bytes.count.isMultiple(of: 8) else {
      throw WeightsError("\(name): invalid `\(Self.key)`; export the model again")
    }
    self.bytes = bytes
    isIncomplete = metadata[Self.incompleteKey] != nil
  }

  private init(_ values: Set<UInt64>) {
    bytes = values.sorted().map(\.littleEndian).withUnsafeBytes { Data($0) }
  }

  /// The entries for the metadata of a file.
  package var metadata: [String: String] {
    var metadata = bytes.isEmpty ? [:] : [Self.key: bytes.base64EncodedString()]
    metadata[Self.incompleteKey] = isIncomplete ? "true" : nil
    return metadata
  }

  /// No hashes, and only the fact that there were some.
  var withheld: ImageHashes { ImageHashes(isIncomplete: isIncomplete || count > 0) }

  /// Adds the hashes that an export has withheld.
  package mutating func complete(with withheld: ImageHashes) {
    self = ImageHashes(unionOf: [self, withheld])
    isIncomplete = withheld.isIncomplete
  }

  /// The warning for a test set; `nil` unless `isIncomplete`.
  package var testWarning: String? {
    guard isIncomplete else { return nil }
    return """
      Training images among these cannot be left out without the .\(PrivateHashes.fileExtension) file of the model \
      or of its initial weights.
      """
  }

  package var count: Int { bytes.count / 8 }

  /// Returns the indices of the images that have one of these hashes.
  package func indices(in images: ImageDataset) -> [Int] { indices(in: images.hashes) }

  /// Returns the indices of the images whose patients have one of these hashes.
  package func indices(ofPatientsIn images: ImageDataset) -> [Int] { indices(in: images.patientHashes) }

  private func indices(in hashes: [[UInt64]]) -> [Int] {
    let known = Set(values)
    return hashes.indices.filter { !known.isDisjoint(with: hashes[$0]) }
  }

  private var values: [UInt64] {
    let count = count
    return bytes.withUnsafeBytes { bytes in
      (0..<count).map { UInt64(littleEndian: bytes.loadUnaligned(fromByteOffset: 8 * $0, as: UInt64.self)) }
    }
  }
}

extension ImageHashes: Codable {
  package init(from decoder: any Decoder) throws {
    try self.init(metadata: [String: String](from: decoder), of: "hashes")
  }

  package func encode(to encoder: any Encoder) throws { try metadata.encode(to: encoder) }
}
