import Images
import ModelExchange

/// A step of a model that changes images before its network sees them. It is fitted to training images, stored with the
/// model, and applied in the same way to training images, test images and new ones.
package protocol ImageStep: Codable, Sendable {
  /// The name by which the type is found in `imageSteps` when a model is read.
  static var name: String { get }

  /// A key that is equal for steps that change images in the same way.
  var identity: String { get }

  /// The networks that the step runs.
  var networks: [FittedNetwork] { get }

  func apply(to batch: ImageBatch) throws -> [ChangedImage]

  /// Adds the same change to the ONNX graph of some images, batch x channels x height x width, from -1 to 1.
  func onnxCrop(of images: ONNXValue, format: ImageFormat) -> (images: ONNXValue, box: ONNXBox)
}

/// All types of steps.
let imageSteps: [any ImageStep.Type] = [CropStep.self, CenterStep.self]

/// The result of applying a step to one image.
package struct ChangedImage {
  /// Returns the new image and its mask, as a dataset of its own.
  package let image: () throws -> ImageDataset

  /// Returns a heatmap of the new image at its position in the old one. Both are height x width.
  package let placingHeatmap: ([Float]) -> [Float]

  /// The region that the step has found in the old image; `nil` if it looks for none.
  package let region: RegionMap?
}

/// A step of any type, which is stored with the name of its type.
package struct AnyImageStep: Codable, Sendable {
  package let base: any ImageStep

  private enum CodingKeys: CodingKey {
    case type, step
  }

  package init(_ base: any ImageStep) {
    self.base = base
  }

  package init(from decoder: any Decoder) throws {
    let container = try decoder.container(keyedBy: CodingKeys.self)
    let name = try container.decode(String.self, forKey: .type)
    guard let type = imageSteps.first(where: { $0.name == name }) else {
      throw DecodingError.dataCorruptedError(forKey: .type, in: container, debugDescription: "unknown step \(name)")
    }
    base = try container.decode(type, forKey: .step)
  }

  package func encode(to encoder: any Encoder) throws {
    var container = encoder.container(keyedBy: CodingKeys.self)
    try container.encode(type(of: base).name, forKey: .type)
    try container.encode(base, forKey: .step)
  }
}
