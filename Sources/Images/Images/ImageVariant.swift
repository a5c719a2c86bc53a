/// A known change of one region in all test images, such as its removal. If predictions change as well, the model
/// relies on that region.
package struct ImageVariant: Hashable, Sendable {
  package let region: Region

  /// One word for what happens to the region, such as `removed`. Results are stored under this word.
  package let change: String

  /// The images as a phrase for titles, such as `with the marker removed`.
  package let title: String

  /// The change as a phrase that can follow `after`, such as `removing the marker from all test images`.
  package let action: String

  /// Whether the changed region points to a wrong class.
  package let isMisleading: Bool

  package init(region: Region, change: String, title: String, action: String, isMisleading: Bool = false) {
    self.region = region
    self.change = change
    self.title = title
    self.action = action
    self.isMisleading = isMisleading
  }

  /// The name in the names of metrics, such as `marker_removed`.
  package var name: String { "\(region.name)_\(change)" }
}

/// The variants of a dataset's images, as white rectangles that are painted on a common background.
package struct ImageVariants: Sendable {
  /// The images without any rectangle, in the same layout as `ImageDataset.intensities`.
  package var background: Intensities

  /// The rectangle of each image in each variant; `nil` if the image has none in that variant.
  package var rectangles: [ImageVariant: [PixelRectangle?]]

  package init(background: Intensities, rectangles: [ImageVariant: [PixelRectangle?]]) {
    self.background = background
    self.rectangles = rectangles
  }

  /// The variants in the order of their names.
  package var all: [ImageVariant] { rectangles.keys.sorted { $0.name < $1.name } }
}

extension ImageDataset {
  /// Returns a variant of the images; `nil` if the dataset does not have it. Masks stay as they are.
  package func applying(_ variant: ImageVariant) -> ImageDataset? {
    guard let variants, let rectangles = variants.rectangles[variant] else { return nil }
    var bytes = variants.background.withUnsafeBytes { [UInt8]($0) }
    let bytesPerPixel = format.channels * format.bits / 8
    for case (let index, let rectangle?) in rectangles.enumerated() {
      bytes.paint(
        rectangle, start: metadata.intensityPositions[index], width: format.width, bytesPerPixel: bytesPerPixel)
    }
    var changed = self
    changed.intensities = Intensities(encoded: bytes, bits: format.bits)
    changed.metadata.digest = nil
    return changed
  }
}
