import Images
import PixelProcessing
import Randomness

/// Adds an artificial shortcut to a dataset: a letter in the upper left corner. In the training and validation images,
/// one class gets the letter. In the test images, all other classes get it.
struct LetterStamper {
  let classIndex: Int
  let pixels: StoredPixels
  let draft: DatasetDraft
  let seed: UInt64

  /// Returns the stamped or unstamped versions of an image, each with the splits in which it is used. In a
  /// cross-validation, an image needs one version for training and validation and another for testing.
  func versions(of sample: Sample, uses: ImageUses) throws -> [(sample: Sample, uses: ImageUses)] {
    let needed = sample.fold == nil ? sample.split.map(ImageUses.init) ?? .all : .all
    return try [[.training, .validation], .test].compactMap { (purpose: ImageUses) in
      guard !needed.isDisjoint(with: purpose) else { return nil }
      let hasLetter = (sample.classIndex == classIndex) != (purpose == .test)
      return (hasLetter ? try stamped(sample) : sample, sample.fold == nil ? uses : uses.intersection(purpose))
    }
  }

  private func stamped(_ sample: Sample) throws -> Sample {
    let format = pixels.format
    let dot = max(min(format.size.rows, format.size.columns) / 56, 1)
    let stamp = Stamp(dot: dot)
    var random = RandomGenerator(seed: RandomGenerator.derive(seed, "stamp", sample.name))
    let rectangle = stamp.rectangle(top: random.uniform(below: 2 * dot), left: random.uniform(below: 2 * dot))
    var bytes = pixels.bytes(of: sample)
    bytes.paint(
      rectangle, width: format.size.columns, bytesPerPixel: format.channels * format.bits / 8, pattern: stamp.pixels)
    var sample = sample
    sample.pixelPosition = try bytes.withUnsafeBytes { try draft.add($0) }
    return sample
  }
}
