import Autodiff
import Files
import Networks

/// Predicts where the regions of the masks are: the mean of one or more networks that end with `Network.regionLayer`.
///
/// Only the models of heatsweep 1.0 have two networks, each of which was fitted to the masks of half of the folds. An
/// image of the study is then located by the one that has not seen its mask, and a new image by both.
package struct RegionLocalizer: Codable, Sendable {
  /// A network, and the images that it has learned from.
  package struct Member: Codable, Sendable {
    let network: FittedNetwork

    /// The fingerprints of the images that this network must not locate, in ascending order.
    let seenImages: [UInt64]

    package init(network: FittedNetwork, seenImages: [UInt64]) {
      self.network = network
      self.seenImages = seenImages
    }

    func hasSeen(_ fingerprint: UInt64) -> Bool {
      var range = seenImages.indices[...]
      while !range.isEmpty {
        let middle = range.lowerBound + range.count / 2
        if seenImages[middle] == fingerprint { return true }
        range = seenImages[middle] < fingerprint ? (middle + 1)..<range.upperBound : range.lowerBound..<middle
      }
      return false
    }
  }

  /// The localizers whose maps are combined, of which there is at least one.
  let members: [Member]

  /// A cross-fitted localizer has two members.
  private static let maxMemberCount = 8

  package init(members: [Member]) {
    self.members = members
  }

  /// Creates the localizer that a network contains; `nil` if it has none.
  package init?(in network: FittedNetwork) {
    guard network.localizerInputIndex != nil else { return nil }
    members = [Member(network: network, seenImages: [])]
  }

  package init(from decoder: any Decoder) throws {
    members = try [Member](from: decoder)
    guard members.count <= Self.maxMemberCount else { throw WeightsError("the localizer has too many networks") }
    let geometries = Set(members.map { $0.network.network.mapGeometry(ofLayer: Network.regionLayer) })
    guard geometries.count == 1, members.allSatisfy({ $0.network.localizerInputIndex != nil }) else {
      throw WeightsError("the localizer has no map of regions")
    }
  }

  package func encode(to encoder: any Encoder) throws {
    try members.encode(to: encoder)
  }

  package var networks: [FittedNetwork] { members.map(\.network) }

  /// Identifies the weights of the last layers, which depend on all earlier ones.
  package var digest: String {
    let hash = BLAKE2b()
    for member in members {
      member.network.parameters[Network.localizerKernel].buffer.withBytes { hash.update($0) }
    }
    return hash.hexDigest
  }

  /// Returns the map of each image.
  package func maps(in batch: ImageBatch) throws -> [RegionMap] {
    let byMember = try networks.map { fitted in
      let network = fitted.network
      guard let index = network.regionLayerIndex, let geometry = network.layers[index].geometry else {
        preconditionFailure("\(network.name) has no localizer")
      }
      return RegionMap.all(in: try batch.output(of: index, in: fitted), geometry: geometry)
    }
    guard members.count > 1 else { return byMember[0] }
    return batch.fingerprints.enumerated().map { image, fingerprint in
      RegionMap(meanOf: unseenMembers(for: fingerprint).map { byMember[$0][image] })
    }
  }

  /// Returns the indices of the members that have not seen an image, or of all if the dataset has it twice.
  private func unseenMembers(for fingerprint: UInt64) -> [Int] {
    let unseen = members.indices.filter { !members[$0].hasSeen(fingerprint) }
    return unseen.isEmpty ? Array(members.indices) : unseen
  }
}
