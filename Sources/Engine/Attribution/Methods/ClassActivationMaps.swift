import Autodiff
import Networks

/// A method that combines a layer's activations with a logit's gradient. It is fast enough for a training loss.
package protocol ClassActivationMap: AttributionMethod {
  /// Returns batch x rows x columns from activations (batch x rows x columns x channels) and their gradients.
  func map(activations: Tensor, gradient: Tensor) -> Tensor

  /// Returns the number that the map of each sample explains, from logits of batch x classes. Default: the logit of the
  /// sample's class.
  func score(logits: Tensor, classes: [Int]) -> Tensor
}

extension ClassActivationMap {
  package func score(logits: Tensor, classes: [Int]) -> Tensor {
    logits.gathered(columns: classes)
  }

  package func map(of explainer: Explainer, _ images: Tensor, classes: [Int]) -> Tensor {
    let outputs = explainer.outputs(images)
    let activations = outputs.activations(of: explainer.layer)
    let scores = score(logits: outputs.logits, classes: classes)
    let gradient = outputs.gradients(of: scores, wrt: [activations], isDifferentiable: false)[0]
    return map(activations: activations.detached, gradient: gradient)
  }

  /// Computes the maps of each attribution layer. If not `isDifferentiable`, the gradient in the maps is a constant:
  /// correct for evaluation, but silently wrong for training.
  package func maps(of outputs: Network.Outputs, classes: [Int], isDifferentiable: Bool) -> [Tensor] {
    let scores = score(logits: outputs.logits, classes: classes)
    let gradients = outputs.gradients(
      of: scores, wrt: outputs.attributionActivations, isDifferentiable: isDifferentiable)
    return zip(outputs.attributionActivations, gradients).map { activations, gradient in
      map(activations: isDifferentiable ? activations : activations.detached, gradient: gradient)
    }
  }
}

package struct HiResCAM: ClassActivationMap {
  package static let name = "hirescam"
  package static let title = "HiResCAM"
  package static let definition =
    "for each cell of the target layer, the sum over channels of activation times gradient"

  package static let reference =
    "Draelos, R. L., Carin, L. (2020). Use HiResCAM instead of Grad-CAM for faithful explanations of "
    + "convolutional neural networks. arXiv:2011.08891."

  package init() {}

  package func map(activations: Tensor, gradient: Tensor) -> Tensor {
    (activations * gradient).sum(axes: [3])
  }
}

/// Grad-CAM without the final ReLU.
package struct GradCAM: ClassActivationMap {
  package static let name = "gradcam"
  package static let title = "Grad-CAM"

  package static let definition =
    "for each cell of the target layer, the sum over channels of activation times the channel’s mean gradient"

  package static let reference =
    "Selvaraju, R. R., Cogswell, M., Das, A., Vedantam, R., Parikh, D., Batra, D. (2017). Grad-CAM: Visual "
    + "explanations from deep networks via gradient-based localization. ICCV, 618–626."

  package init() {}

  package func map(activations: Tensor, gradient: Tensor) -> Tensor {
    (activations * gradient.mean(axes: [1, 2], keepingAxes: true)).sum(axes: [3])
  }
}

/// Grad-CAM++ without the final ReLU, as in the Python package `grad-cam`. With g the gradient and A the activations of
/// a channel, S the sum of A over its cells, and g+ = max(g, 0), the channel's weight is the sum over cells of alpha
/// g+, with alpha = g^2 / (2 g^2 + S g^3 + 1e-6). The 1e-6 avoids 0/0, but makes the map depend on the scale of
/// gradients near 0.001 or below.
package struct GradCAMPlusPlus: ClassActivationMap {
  package static let name = "gradcam_plus_plus"
  package static let title = "Grad-CAM++"

  package static let definition =
    "for each cell of the target layer, the sum over channels of activation times a weighted sum of the channel’s "
    + "positive gradients"

  package static let reference =
    "Chattopadhay, A., Sarkar, A., Howlader, P., Balasubramanian, V. N. (2018). Grad-CAM++: Generalized "
    + "gradient-based visual explanations for deep convolutional networks. WACV, 839–847."

  package static let origin: String? = """
    Grad-CAM++ (Chattopadhay et al., 2018) is computed as in the Python package grad-cam: unlike in its authors’ code, \
    the coefficients of a channel’s gradients are not divided by their sum.
    """

  package init() {}

  package func map(activations: Tensor, gradient: Tensor) -> Tensor {
    // Other cells do not contribute. With g+ instead of g, no denominator is 0, unless activations are negative.
    let positive = relu(gradient)
    let square = positive * positive
    let total = activations.sum(axes: [1, 2], keepingAxes: true)
    let alpha = square / (2 * square + total * square * positive + 1e-6)
    return (activations * (alpha * positive).sum(axes: [1, 2], keepingAxes: true)).sum(axes: [3])
  }
}

extension Network.Outputs {
  /// Returns the gradient of each sample's logit for its class with respect to the tensors. The batch statistics count
  /// as constants, so samples do not affect each other, and one backward pass from the sum of the logits suffices.
  package func classGradients(of classes: [Int], wrt tensors: [Tensor], isDifferentiable: Bool) -> [Tensor] {
    gradients(of: logits.gathered(columns: classes), wrt: tensors, isDifferentiable: isDifferentiable)
  }

  /// Computes the gradient of one score of each sample, as described for `classGradients`.
  func gradients(of scores: Tensor, wrt tensors: [Tensor], isDifferentiable: Bool) -> [Tensor] {
    gradient(of: scores.sum(), wrt: tensors, isDifferentiable: isDifferentiable, constants: batchStatistics)
  }
}
