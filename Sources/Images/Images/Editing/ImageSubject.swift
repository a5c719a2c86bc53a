import Randomness

/// A guess of what the images of a dataset show, from their pixels alone.
///
/// Only the objects of photographs have a background: what surrounds an organ or a lesion is the patient's body.
package enum ImageSubject: String, Codable, Sendable {
  /// Volumes, or images of which most are gray.
  case scans

  /// Images in the colors of skin and tissue.
  case tissue

  case photographs

  private static let maxInspectedCount = 64

  /// Of the colored pixels, 98 % were reddish in dermoscopy, and at most 35 % in nine sets of photographs.
  private static let maxReddishFraction = 0.8

  /// - Parameter sample: the colors of some of the images.
  package init(sample: [ImageColors], hasVolumes: Bool) {
    let fractions = sample.compactMap(\.reddishFraction)
    if hasVolumes || 2 * fractions.count <= sample.count {
      self = .scans
    } else {
      self = fractions.reduce(0, +) > Self.maxReddishFraction * Double(fractions.count) ? .tissue : .photographs
    }
  }

  package init(of images: ImageDataset) {
    var random = RandomGenerator(seed: 0)
    let sample = random.permutation(of: images.count).prefix(Self.maxInspectedCount).map {
      ImageColors(images.bytes(of: $0), channels: images.format.channels)
    }
    self.init(sample: sample, hasVolumes: images.format.hasVolumes)
  }

  /// The guess as a clause.
  package var text: String {
    switch self {
    case .scans: "the images look like scans"
    case .tissue: "the images look like skin or tissue"
    case .photographs: "the images look like photographs"
    }
  }
}
