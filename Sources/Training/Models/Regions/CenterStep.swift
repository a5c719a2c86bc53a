import Images
import ModelExchange

/// The step that replaces each image by its center, enlarged to the size of the image.
package struct CenterStep: ImageStep {
  package static let name = "center"

  package let box: CenterBox

  package init(_ box: CenterBox) {
    self.box = box
  }

  package init(from decoder: any Decoder) throws {
    box = try decoder.container(keyedBy: CodingKeys.self).decode(CenterBox.self, forKey: .box)
    guard box.isValid else {
      throw DecodingError.dataCorrupted(.init(codingPath: decoder.codingPath, debugDescription: "invalid center"))
    }
  }

  package var identity: String { "\(Self.name) \(box.edges)" }
  package var networks: [FittedNetwork] { [] }

  package func apply(to batch: ImageBatch) throws -> [ChangedImage] {
    let images = try batch.images()
    let crop = RegionCrop(box, in: images[0].format)
    return images.map { image in
      ChangedImage(image: { crop.apply(to: image) }, placingHeatmap: crop.placingInImage, region: nil)
    }
  }

  package func onnxCrop(of images: ONNXValue, format: ImageFormat) -> (images: ONNXValue, box: ONNXBox) {
    let (rows, columns) = box.pixels(height: format.height, width: format.width)
    let edges = [rows, columns].map { ($0.lowerBound.value(in: images.graph), $0.upperBound.value(in: images.graph)) }
    let box = ONNXBox(edges: edges, imageSizes: [images.size(2), images.size(3)])
    return (box.crop(images), box)
  }
}

extension TrainedModel {
  /// The box to which the model crops each image before anything else; `nil` if it sees whole images.
  package var centerBox: CenterBox? {
    branches.count == 1 && sliceLocalizer == nil ? (branches[0].steps.first?.base as? CenterStep)?.box : nil
  }
}
