import Autodiff
import Networks

/// ActDiff (Viviano et al., 2021): the Euclidean distance between the activations of an image and the activations of a
/// copy with a black irrelevant region; the mean over the cells of the target layers. The published code shuffles the
/// pixels of the region instead, which does not change an artifact of a single color.
package struct ActivationDifferenceLoss: ExplanationLoss, NamedLoss {
  package static let name = "activation_difference"
  package static let title = "activation-difference loss"

  package static let reference: String? =
    "Viviano, J. D., Simpson, B., Dutil, F., Bengio, Y., Cohen, J. P. (2021). Saliency is a possible red herring when "
    + "diagnosing poor generalization. ICLR."

  package static let definition =
    "the distance between the activations of the target layers for an image and for the same image with black pixels "
    + "outside the mask"

  package static let origin: String? = """
    It is a variant of ActDiff (Viviano et al., 2021), which shuffles these pixels instead.
    """

  package init() {}

  package func callAsFunction(_ batch: TrainingBatch, _ criterion: any ClassificationLoss, _ loss: Tensor) -> Tensor {
    let model = batch.model
    let region = batch.irrelevantPixels
    // A black pixel has the value -1.
    let copies = batch.images.detached * (1 - region) - region
    let outputs = model.network(copies, model.parameters, training: model.mode)
    let distances = zip(batch.outputs.attributionActivations, outputs.attributionActivations).map { original, copy in
      let difference = original - copy
      // The constant keeps the gradient finite where nothing changes.
      return pow((difference * difference).sum(axes: [3]) + 1e-12, 0.5).mean()
    }
    return distances.total / Float(distances.count)
  }
}
