import Files
import Synchronization

/// The pixels of a dataset's images, each image once, in the order of their digests.
///
/// Only the pixels determine this list: labels, masks, patients, splits and the order of the files do not. What is
/// computed from it in batches therefore stays valid, bit for bit, if these change, although the rounding of a
/// convolution depends on the other images of its batch.
package struct DistinctImages: Sendable {
  /// Identifies the size and the pixels of all images.
  package let digest: String

  /// The index in this list of the image at each position of the dataset; see `ImageSets.positions(of:)`.
  package let indices: [Int]

  /// The splits and the omitted images. They need not be parts of one file.
  private let datasets: [ImageDataset]

  private let locations: [(dataset: Int, index: Int)]

  /// Reads all pixels once.
  private init(of sets: ImageSets, digests: Digests?) {
    let splits = DatasetSplit.allCases.map { sets[$0] }
    datasets = splits + [sets.omitted]
    let images = datasets.enumerated().flatMap { dataset, images in
      (0..<images.count).map {
        (
          digest: digests?.digest(of: $0, in: images) ?? images.pixelDigest(of: $0),
          location: (dataset: dataset, index: $0)
        )
      }
    }
    let locationByDigest = Dictionary(images.map { ($0.digest, $0.location) }) { first, _ in first }
    let sorted = locationByDigest.sorted { $0.key.lexicographicallyPrecedes($1.key) }
    let indexByDigest = Dictionary(uniqueKeysWithValues: sorted.enumerated().map { ($1.key, $0) })
    locations = sorted.map(\.value)
    indices = images.dropLast(sets.omitted.count).compactMap { indexByDigest[$0.digest] }
    let format = sets.training.format
    var hash = BLAKE2b()
    hash.update("\(format.height) \(format.width) \(format.channels) \(format.bits)\n")
    for image in sorted {
      image.key.withUnsafeBytes { hash.update($0) }
    }
    digest = hash.hexDigest
  }

  package var count: Int { locations.count }

  /// Returns an image as input of a network; see `ImageDataset.pixels(of:channels:)`.
  package func pixels(of index: Int, channels: Int) -> [Float] {
    let location = locations[index]
    return datasets[location.dataset].pixels(of: location.index, channels: channels)
  }

  /// The digests of the images in one file, which the sets of all its labels share.
  package final class Digests: Sendable {
    private let byPosition = Mutex<[Int: [UInt8]]>([:])

    package init() {}

    fileprivate func digest(of index: Int, in images: ImageDataset) -> [UInt8] {
      let position = images.metadata.intensityPositions[index]
      let digest = byPosition.withLock { $0[position] } ?? images.pixelDigest(of: index)
      byPosition.withLock { $0[position] = digest }
      return digest
    }
  }

  /// The distinct images of some sets, which are found when they are first needed, and shared by all copies.
  final class Cache: Sendable {
    private let known = Mutex<DistinctImages?>(nil)
    private let digests: Digests?

    init(digests: Digests?) {
      self.digests = digests
    }

    func images(of sets: ImageSets) -> DistinctImages {
      known.withLock { known in
        let images = known ?? DistinctImages(of: sets, digests: digests)
        known = images
        return images
      }
    }
  }
}
