import Autodiff
import Kernels
import Networks

/// Right for the right reasons (Ross et al., 2017): the mean over the batch of the sum of (M g)^2, with g the gradient
/// of the summed log probabilities with respect to the image, and M = 1 outside the mask and 0 inside.
package struct RightReasonsLoss: ExplanationLoss, NamedLoss {
  package static let name = "right_reasons"
  package static let title = "right-reasons loss"

  package static let reference: String? =
    "Ross, A. S., Hughes, M. C., Doshi-Velez, F. (2017). Right for the right reasons: Training differentiable "
    + "models by constraining their explanations. IJCAI, 2662–2670."

  package static let weightScaleExponent = 1

  package static let definition =
    "the sum of the squares of the gradient of all log probabilities with respect to the pixels outside the mask"

  package init() {}

  package func callAsFunction(_ batch: TrainingBatch, _ criterion: any ClassificationLoss, _ loss: Tensor) -> Tensor {
    let masked = batch.logProbabilityGradient * batch.irrelevantPixels
    return (masked * masked).sum() / Float(batch.classes.count)
  }
}

/// Right for better reasons (Shao et al., 2021), as implemented by Friedrich et al. (2023), with the Hessian replaced
/// by the identity: the sum of (M g h)^2, with M and g as in `RightReasonsLoss`, and h the gradient with respect to the
/// image of the sum of the classification loss's weight gradients. Training needs third-order gradients.
package struct BetterReasonsLoss: ExplanationLoss, NamedLoss {
  package static let name = "better_reasons"
  package static let defaultWeight = 10.0
  package static let title = "better-reasons loss"

  package static let reference: String? =
    "Shao, X., Skryagin, A., Stammer, W., Schramowski, P., Kersting, K. (2021). Right for better reasons: "
    + "Training differentiable models by constraining their influence functions. AAAI, 9533–9540."

  package static let weightScaleExponent = 2

  package static let definition =
    """
    the sum of the squares, over the pixels outside the mask, of the gradient of all log probabilities times the \
    gradient of the summed weight gradients of the classification loss
    """

  package static let origin: String? = """
    It is a simplified version (Friedrich et al., 2023) of the original loss (Shao et al., 2021), with the identity in \
    place of the Hessian.
    """

  package init() {}

  package func callAsFunction(_ batch: TrainingBatch, _ criterion: any ClassificationLoss, _ loss: Tensor) -> Tensor {
    let weights = batch.model.trainedParameterNames.map { batch.model.parameters[$0] }
    let sums = gradient(of: loss, wrt: weights, constants: batch.outputs.batchStatistics).map { $0.sum() }
    guard !sums.isEmpty else { return Tensor(0) }
    let influence = gradient(of: sums.total, wrt: [batch.images], constants: batch.outputs.batchStatistics)[0]
    let masked = influence * batch.logProbabilityGradient * batch.irrelevantPixels
    return (masked * masked).sum() / Float(batch.classes.count)
  }
}

extension TrainingBatch {
  /// The gradient of the summed log probabilities with respect to the images.
  var logProbabilityGradient: Tensor {
    gradient(of: logSoftmax(outputs.logits).sum(), wrt: [images], constants: outputs.batchStatistics)[0]
  }
}
