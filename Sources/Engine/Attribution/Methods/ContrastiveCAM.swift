import Autodiff
import Kernels

/// The magnitude of the difference between the HiResCAM maps of a class and of its strongest rival, the other class
/// with the highest logit.
///
/// Softmax ignores what the logits of all classes have in common. Unlike the map of a single class, this map therefore
/// shows only what decides between the two classes, in favor of either. The name is from “Improving feature
/// alignment in ConvNets using ContrastiveCAMs and core-focused cross-entropy” (OpenReview BDNctVKwuD); `reference` has
/// the same idea for Grad-CAM.
package struct ContrastiveCAM: ClassActivationMap {
  package static let name = "contrastive_cam"
  package static let title = "ContrastiveCAM"
  package static let explainsTrueClass = true

  package static let definition = """
    the magnitude of the difference between the HiResCAM maps of the true class and of the other class with the \
    highest logit
    """

  package static let reference = """
    Piland, J., Sweet, C., Czajka, A. (2025). DiffGradCAM: A universal class activation map resistant to adversarial \
    training. arXiv:2506.08514.
    """

  package init() {}

  package func score(logits: Tensor, classes: [Int]) -> Tensor {
    let classCount = logits.shape[1]
    var exclusions = [Float](repeating: 0, count: logits.shape.count)
    for (row, classIndex) in classes.enumerated() {
      exclusions[row * classCount + classIndex] = -.infinity
    }
    let rivals = (logits.detached + Tensor(logits.shape, exclusions)).indicesOfRowMaxima
    return logits.gathered(columns: classes) - logits.gathered(at: rivals, shape: [classes.count])
  }

  package func map(activations: Tensor, gradient: Tensor) -> Tensor {
    abs(HiResCAM().map(activations: activations, gradient: gradient))
  }
}
