import Images
import Mitigations
import Randomness

/// A mitigation that changes training images, which study files select with `mitigation: {type: NAME}`.
///
/// Its `weight` is the fraction of the images that are changed in each epoch, 1 by default. Validation and test images
/// remain as they are.
public struct ImageMitigation: Sendable {
  let kind: MitigationKind

  /// Creates a mitigation.
  /// - Parameters:
  ///   - name: see `Extensions`.
  ///   - title: the name in reports, such as `gray background`.
  ///   - definition: the method in words, for the command `reference`.
  ///   - reference: the publication, if there is one; see `Extensions`.
  ///   - needsMasks: whether datasets without masks are rejected, and images without one are left unchanged.
  ///   - change: changes the pixels of an image. It is called on several threads, and must have no state and use only
  ///     the random numbers that the image provides, so that a resumed training gives the same model.
  public init(
    name: String, title: String, definition: String, reference: String? = nil, needsMasks: Bool = true,
    change: @escaping @Sendable (inout TrainingImage) -> Void
  ) {
    kind = MitigationKind(
      imageEdit: name, title: title, definition: definition, reference: reference, needsMasks: needsMasks
    ) { settings in
      Hooks(name: name, fraction: settings.weight, needsMasks: needsMasks, change: change)
    }
  }

  private struct Hooks: Mitigation {
    let name: String
    let fraction: Double
    let needsMasks: Bool
    let change: @Sendable (inout TrainingImage) -> Void

    func changedPixels(of original: BatchImage) -> [Float]? {
      let seed = RandomGenerator.derive(original.trialSeed, name, "\(original.epoch)", "\(original.index)")
      var random = RandomGenerator(seed: seed)
      guard random.uniform() < fraction, original.hasMask || !needsMasks else { return nil }
      let format = original.masks.images.format
      var image = TrainingImage(
        height: format.height, width: format.width, channels: original.channels, pixels: original.pixels(),
        isIrrelevant: original.irrelevantPixels(), generator: random)
      let count = image.pixels.count
      change(&image)
      precondition(
        image.pixels.count == count, "the mitigation `\(name)`: expected \(count) values, found \(image.pixels.count)")
      return image.pixels
    }
  }
}
