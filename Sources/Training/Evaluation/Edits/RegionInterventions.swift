import Images
import Statistics

/// Changes regions of test images and classifies the results, to find out whether predictions depend on these regions.
struct RegionInterventions {
  /// A change of one image. A region says for each pixel whether it belongs to it.
  enum Change {
    /// The image is replaced by another image, without that image's irrelevant region.
    case substitute(Int)

    /// The region is inpainted from the pixels around it.
    case remove([Bool])

    /// The irrelevant region is replaced by the irrelevant region of one of the `donors`; see `RegionEditor.exchange`.
    case exchange([Bool], with: Int, region: [Bool])

    /// The region gets the pixels of one of the `donors`.
    case paste([Bool], from: Int)

    /// The irrelevant region is replaced by the mirrored center of one of the `donors`.
    case mirror([Bool], of: Int, center: PixelRectangle)
  }

  var classifier: EditedImageClassifier
  private let images: ImageDataset
  private let donors: ImageDataset
  private let editor: RegionEditor

  init(_ classifier: EditedImageClassifier, images: ImageDataset, donors: ImageDataset) {
    self.donors = donors
    self.classifier = classifier
    self.images = images
    editor = RegionEditor(images.format, channels: images.format.channels)
  }

  /// Returns the model's decision on each image after the image's changes.
  /// - Parameter changes: returns the changes for a position in `indices`. Called on several threads.
  /// - Throws: `CancellationError`.
  func decisions(on indices: [Int], after changes: @escaping (_ position: Int) -> [Change]) throws -> [Decision] {
    try classifier.decisions(count: indices.count) { image(indices[$0], after: changes($0)) }
  }

  /// Returns a changed image, as a dataset of its own.
  func image(_ index: Int, after changes: [Change]) -> ImageDataset {
    let original = images.subset([index])
    guard !changes.isEmpty else { return original }
    let pixels = changes.reduce(into: pixels(of: index)) { apply($1, to: &$0) }
    return original.replacingImage(pixels: pixels, mask: original.mask(of: 0))
  }

  private func apply(_ change: Change, to changed: inout [Float]) {
    switch change {
    case .substitute(let other):
      changed = pixels(of: other)
      editor.remove(&changed, region: images.irrelevantPixels(of: other))
    case .remove(let region): editor.remove(&changed, region: region)
    case .exchange(let region, let source, let sourceRegion):
      editor.exchange(
        &changed, region: region, with: (donors.pixels(of: source, channels: images.format.channels), sourceRegion))
    case .paste(let region, let source):
      editor.copy(donors.pixels(of: source, channels: images.format.channels), to: &changed, where: region)
    case .mirror(let region, let source, let center):
      let donor = donors.pixels(of: source, channels: images.format.channels)
      editor.fill(&changed, region: region, mirroring: center, of: donor)
    }
  }

  private func pixels(of image: Int) -> [Float] {
    images.pixels(of: image, channels: images.format.channels)
  }
}
