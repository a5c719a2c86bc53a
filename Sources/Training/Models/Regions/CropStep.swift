import Images

/// The step that replaces each image by the `RegionCrop` around the region that a locator finds.
package struct CropStep: ImageStep {
  package static let name = "crop"

  private let locator: RegionLocator
  package let identity: String

  package init(_ locator: RegionLocator) {
    self.locator = locator
    identity = "\(Self.name) \(locator.digest)"
  }

  package var networks: [FittedNetwork] { locator.networks }

  package func apply(to batch: ImageBatch) throws -> [ChangedImage] {
    // Winograd's tiles span several images, so that the rounding of a convolution depends on the batch. A classifier
    // can amplify that in the edge of a crop, whose pixels therefore come from a map of the image alone.
    let dependsOnBatch = !networks[0].network.gainsFromBFloat16
    return try zip(batch.separated(), locator.maps(in: batch)).map { single, map in
      // The test of a frozen network needs the crops only for heatmaps.
      lazy var crop = RegionCrop(map)

      func croppedImage() throws -> ImageDataset {
        try (dependsOnBatch ? RegionCrop(locator.maps(in: single)[0]) : crop).apply(to: single.images()[0])
      }

      return ChangedImage(image: croppedImage, placingHeatmap: { crop.placingInImage($0) }, region: map)
    }
  }
}
