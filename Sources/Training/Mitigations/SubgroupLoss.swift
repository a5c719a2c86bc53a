import Autodiff
import Kernels
import Networks

/// The loss of GroupDRO for one batch: the cross-entropy of each subgroup, weighted towards those where it is high.
package struct SubgroupLoss: ClassificationLoss {
  private let subgroups: [Int]
  private let logWeights: Buffer
  private let stepSize: Float
  private let labelSmoothing: Float

  /// - Parameters:
  ///   - subgroups: that of each image of the batch.
  ///   - logWeights: 1 x subgroups, the logarithms of their weights before this step.
  package init(subgroups: [Int], logWeights: Tensor, stepSize: Double, labelSmoothing: Double = 0) {
    self.subgroups = subgroups
    self.logWeights = logWeights.buffer
    self.stepSize = Float(stepSize)
    self.labelSmoothing = Float(labelSmoothing)
  }

  package func callAsFunction(logits: Tensor, classes: [Int]) -> Tensor {
    (exp(updatedLogWeights(logits: logits, classes: classes)) * losses(logits, classes)).sum()
  }

  /// Returns the weights that this step uses and passes on, as constants. It does not wait for the device.
  package func updatedLogWeights(logits: Tensor, classes: [Int]) -> Tensor {
    logSoftmax(Tensor([1, logWeights.count], logWeights) + losses(logits.detached, classes) * stepSize)
  }

  /// Returns the mean loss of each subgroup, 1 x subgroups. It is 0 for those that the batch lacks.
  private func losses(_ logits: Tensor, _ classes: [Int]) -> Tensor {
    let classCount = logits.shape[1]
    let subgroupCount = logWeights.count
    var targets = [Float](repeating: labelSmoothing / Float(classCount), count: logits.shape.count)
    var shares = [Float](repeating: 0, count: subgroupCount * classes.count)
    for (subgroup, images) in Dictionary(grouping: classes.indices, by: { subgroups[$0] }) {
      for image in images {
        targets[image * classCount + classes[image]] += 1 - labelSmoothing
        shares[image * subgroupCount + subgroup] = 1 / Float(images.count)
      }
    }
    let byImage = -(Tensor(logits.shape, targets) * logSoftmax(logits)).sum(axes: [1])
    return matrixProduct(byImage.reshaped([1, classes.count]), Tensor([classes.count, subgroupCount], shares))
  }
}
