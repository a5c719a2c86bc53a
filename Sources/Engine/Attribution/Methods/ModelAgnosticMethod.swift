import Autodiff
import Kernels

/// An attribution method that needs only the outputs of a model for edited images. It therefore explains the whole
/// model, including any crop and all members of an ensemble, and not each of its networks.
package protocol ModelAgnosticMethod: AttributionMethod {
  /// Returns the map of one image, with the cells of `mapGeometry(in:)` row by row.
  /// - Parameters:
  ///   - pixels: the image, from -1 to 1.
  ///   - shape: height x width x channels.
  ///   - scores: returns the model's output for the explained class, for each of some images.
  func map(of pixels: [Float], shape: Shape, scores: ([[Float]]) throws -> [Float]) rethrows -> [Float]
}

extension ModelAgnosticMethod {
  /// Explains the logits of a single network, as every `AttributionMethod` can.
  package func map(of explainer: Explainer, _ images: Tensor, classes: [Int]) -> Tensor {
    let shape = Shape(Array(images.shape.sizes.dropFirst()))
    let values = classes.indices.flatMap { index in
      map(of: images.sliced(index..<index + 1, axis: 0).array, shape: shape) { edited in
        let batch = Tensor(Shape([edited.count] + shape.sizes), Array(edited.joined()))
        return explainer.classLogits(batch, classes: edited.map { _ in classes[index] })
      }
    }
    let geometry = mapGeometry(in: explainer.network)
    return Tensor([classes.count, geometry.rows.cellCount, geometry.columns.cellCount], values)
  }
}
