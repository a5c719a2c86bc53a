import Images
import ModelExchange

/// The step that replaces each image by the `RegionCrop` around the region that a localizer finds.
package struct CropStep: ImageStep {
  package static let name = "crop"

  private let localizer: RegionLocalizer
  package let identity: String

  package init(_ localizer: RegionLocalizer) {
    self.localizer = localizer
    identity = "\(Self.name) \(localizer.digest)"
  }

  package var networks: [FittedNetwork] { [localizer.network] }

  package func apply(to batch: ImageBatch) throws -> [ChangedImage] {
    // Winograd's tiles span several images, so that the rounding of a convolution depends on the batch. A classifier
    // can amplify that in the edge of a crop, whose pixels therefore come from a map of the image alone.
    let dependsOnBatch = !localizer.network.network.isMostlyDense
    return try zip(batch.separated(), localizer.maps(in: batch)).map { single, map in
      // The test of a frozen network needs the crops only for heatmaps.
      lazy var crop = RegionCrop(map)

      func croppedImage() throws -> ImageDataset {
        try (dependsOnBatch ? RegionCrop(localizer.maps(in: single)[0]) : crop).apply(to: single.images()[0])
      }

      return ChangedImage(image: croppedImage, placingHeatmap: { crop.placingInImage($0) }, region: map)
    }
  }

  package func onnxCrop(of images: ONNXValue, format: ImageFormat) -> (images: ONNXValue, box: ONNXBox) {
    let (cells, geometry) = localizer.onnxMaps(of: images)
    return RegionCrop.onnxCrop(
      of: images, around: cells.upsampled(geometry), height: format.height, width: format.width)
  }
}
