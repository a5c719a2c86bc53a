import Autodiff
import Images
import Kernels
import Networks
import Randomness

/// Minimizes the loss of the worst subgroup: group distributionally robust optimization (Sagawa et al., 2020).
struct GroupDRO: Mitigation {
  let stepSize: Double

  func conflict(with arm: ArmContext) -> String? {
    if arm.isLinearProbe {
      return """
        a linear probe (`optimizer: lbfgs`) has no steps, which `group_dro` needs; set `optimizer: adamw` for all arms
        """
    }
    if let other = arm.mitigations.first(where: { $0.type.effects.contains(.offsetsLogits) }) {
      return "`group_dro` and `\(other.type.name)` would correct the groups twice; remove one"
    }
    if arm.listsClassWeights { return "`group_dro` weights the classes itself; remove `class_weights`" }
    return arm.hasCrossEntropy ? nil : "`group_dro` needs `classification_loss: cross_entropy`"
  }

  func reweighting(of images: ImageDataset) -> (any Reweighting)? {
    BalancedSubgroups(images: images, stepSize: stepSize)
  }
}

/// A `SubgroupLoss` on batches that are balanced over the subgroups.
private struct BalancedSubgroups: Reweighting {
  let images: ImageDataset
  let stepSize: Double

  /// The subgroups take turns. Each is shuffled whenever it is used up.
  func order(using random: inout RandomGenerator) -> [Int] {
    let subgroups = images.imagesBySubgroup
    var remaining = subgroups.map { _ in [Int]() }
    var order: [Int] = []
    while order.count < images.count {
      for subgroup in random.permutation(of: subgroups.count) {
        if remaining[subgroup].isEmpty { remaining[subgroup] = random.permutation(of: subgroups[subgroup].count) }
        order.append(subgroups[subgroup][remaining[subgroup].removeLast()])
      }
    }
    return Array(order.prefix(images.count))
  }

  func loss(on batch: [Int], logWeights: Tensor?, labelSmoothing: Double) -> any ReweightedLoss {
    SubgroupLoss(
      subgroups: batch.map(images.subgroup), logWeights: logWeights ?? initialLogWeights, stepSize: stepSize,
      labelSmoothing: labelSmoothing)
  }

  /// Subgroups without images get no weight.
  private var initialLogWeights: Tensor {
    let present = Set((0..<images.count).map(images.subgroup))
    let values = (0..<images.format.subgroupCount).map { present.contains($0) ? 0 : Float(-1e4) }
    return Tensor([1, values.count], values)
  }
}

/// The loss of GroupDRO for one batch: the cross-entropy of each subgroup, weighted towards those where it is high.
package struct SubgroupLoss: ReweightedLoss {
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

  /// Does not wait for the device.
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

extension MitigationKind {
  package static let groupDRO = MitigationKind(
    name: "group_dro", title: "GroupDRO",
    definition: """
      batches are balanced over the combinations of class and group, and the loss is a weighted mean over these; \
      before each step, a weight is multiplied by the exponential of its loss times the step size
      """,
    reference: """
      Sagawa, S., Koh, P. W., Hashimoto, T. B., Liang, P. (2020). Distributionally robust neural networks for group \
      shifts: On the importance of regularization for worst-case generalization. ICLR.
      """,
    origin: """
      It is the online algorithm of GroupDRO (Sagawa et al., 2020), without the adjustment for group sizes. \
      Here, the combinations take turns instead of being drawn at random.
      """,
    fields: [.stepSize], requirement: .groups
  ) { GroupDRO(stepSize: $0.stepSize) }
}
