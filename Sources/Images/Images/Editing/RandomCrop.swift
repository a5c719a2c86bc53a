import Foundation
import Randomness

/// A random rectangle in an image, sampled as by torchvision's `RandomResizedCrop`. It need not end at whole pixels,
/// and its aspect ratio is relative to that of the image, to whose size it is enlarged.
struct RandomCrop {
  struct Extent {
    /// The fraction of the image's side.
    var size = 1.0

    /// The position of the center, where -1 and 1 are the edges of the image.
    var offset = 0.0
  }

  private static let maxAspectRatio = 4.0 / 3
  private static let maxAttempts = 10

  private(set) var rows = Extent()
  private(set) var columns = Extent()

  /// Creates the whole image if none of the attempts fits into it.
  /// - Parameter minArea: the smallest fraction of the image's area.
  init(minArea: Double, seed: UInt64) {
    guard minArea < 1 else { return }
    var random = RandomGenerator(seed: seed)
    for _ in 0..<Self.maxAttempts {
      let area = random.uniform(in: minArea...1)
      let ratio = pow(Self.maxAspectRatio, random.uniform(in: -1.0...1))
      let height = (area / ratio).squareRoot()
      let width = (area * ratio).squareRoot()
      guard max(height, width) <= 1 else { continue }
      rows = Extent(size: height, offset: (1 - height) * random.uniform(in: -1.0...1))
      columns = Extent(size: width, offset: (1 - width) * random.uniform(in: -1.0...1))
      return
    }
  }
}
