import Images
import Randomness

/// Replaces the irrelevant regions of training images by the irrelevant regions of other images, so that they no longer
/// reveal the class. Without masks, images get the color, contrast and sharpness of others instead.
struct BackgroundExchange: Mitigation {
  /// The fraction of the images that are changed in each epoch.
  let fraction: Double

  let fill: RegionFill

  func changedPixels(of image: BatchImage) -> [Float]? {
    // The name of the stream is part of every result.
    let seed = RandomGenerator.derive(image.trialSeed, "counterexample", "\(image.epoch)", "\(image.index)")
    var random = RandomGenerator(seed: seed)
    let masks = image.masks
    let format = masks.images.format
    guard random.uniform() < fraction, image.hasMask || !masks.dividesImages else { return nil }
    var pixels = image.pixels()
    var region = image.irrelevantPixels()
    // The light on an object depends on its background. An artifact does not change what is around it.
    if !masks.dividesImages || (fill == .exchangeAll && !format.masksMarkIrrelevantRegion) {
      guard let donor = masks.randomImage(otherThan: image.index, &random) else { return nil }
      let details = ImageDetails(pixels, width: format.width, channels: image.channels, ignoring: region)
      details.draw(with: masks.appearance(of: donor, channels: image.channels), into: &pixels)
    }
    guard masks.dividesImages else { return pixels }
    let other = fill == .noise ? nil : masks.randomImage(otherThan: image.index, &random)
    // Images without an artifact are changed too. Otherwise, traces of the change would reveal the class.
    if !region.contains(true), let markedImage = masks.randomImageWithIrrelevantRegion(like: image.index, &random) {
      region = masks.irrelevantPixels(of: markedImage)
    }
    let editor = RegionEditor(format, channels: image.channels)
    switch fill {
    case .exchange, .exchangeAll:
      guard let other else { return nil }
      editor.exchange(&pixels, region: region, with: masks.region(of: other, channels: image.channels))
    case .noise: editor.fillWithNoise(&pixels, region: region, &random)
    }
    return pixels
  }
}

extension MitigationKind {
  package static let backgroundExchange = MitigationKind(
    name: "background_exchange", title: "background exchange",
    definition: """
      no extra loss term: in each epoch, a random fraction of the images, given by the weight, gets the irrelevant \
      region of another image, or noise; by default, marked objects also get the color, contrast and sharpness of \
      others, and so do whole images if no regions are known
      """,
    reference: "Teso, S., Kersting, K. (2019). Explanatory interactive machine learning. AIES, 239–245.",
    origin: """
      It is heatsweep’s variant of training on counterexamples (Teso and Kersting, 2019), in which the irrelevant \
      pixels are randomized, as they are here only with noise.
      """,
    fields: MitigationField.forMasks.union([.fill]), input: .changedImages, negativeMask: .borrowed
  ) { BackgroundExchange(fraction: $0.weight, fill: $0.fill ?? .exchangeAll) }
}
