import Autodiff
import Kernels
import Networks

/// Adversarial training on the irrelevant region (PGD-Ex; Heo et al., 2023): the classification loss after the pixels
/// outside the mask were changed to increase this loss, by projected gradient descent (Madry et al., 2018).
package struct AdversarialLoss: ExplanationLoss, NamedLoss {
  package static let name = "adversarial"
  package static let title = "worst-case loss"

  package static let reference: String? =
    "Heo, J., Piratla, V., Wicker, M., Weller, A. (2023). Use perturbations when learning from explanations. "
    + "NeurIPS."

  package static let definition =
    "the classification loss after a bounded adversarial perturbation of the pixels outside the mask"

  /// The maximum change of a pixel; by default half the difference between black and white.
  package var epsilon: Float = 1

  /// The number of steps. Each changes a pixel by up to `epsilon / steps`, and costs a forward and a backward pass.
  package var steps = 2

  package init() {}

  package func callAsFunction(_ batch: TrainingBatch, _ criterion: any ClassificationLoss, _ loss: Tensor) -> Tensor {
    let model = batch.model
    let images = batch.images.detached
    let region = batch.irrelevantPixels
    let constantParameters = model.parameters.requiringGradients(for: [])
    var change = Tensor(repeating: 0, images.shape)
    // The first step uses the gradient of the training batch itself.
    var gradient = gradient(of: loss, wrt: [batch.images], isDifferentiable: false)[0]
    for step in 1...steps {
      let direction = gradient.isBetween(0, .infinity) - gradient.isBetween(-.infinity, 0)
      change = clip(change + direction * (epsilon / Float(steps)), from: -epsilon, to: epsilon) * region
      guard step < steps else { break }
      let outputs = model.network(images + change, constantParameters, needsInputGradients: true, training: model.mode)
      let loss = criterion(logits: outputs.logits, classes: batch.classes)
      gradient = Autodiff.gradient(of: loss, wrt: outputs.images.map { [$0] } ?? [], isDifferentiable: false)[0]
    }
    let outputs = model.network(images + change, model.parameters, training: model.mode)
    return criterion(logits: outputs.logits, classes: batch.classes)
  }
}
