import Images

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
}

extension TrainedModel {
  /// The box to which the model crops each image before anything else; `nil` if it sees whole images.
  package var centerBox: CenterBox? {
    branches.count == 1 && sliceLocalizer == nil ? (branches[0].steps.first?.base as? CenterStep)?.box : nil
  }
}
