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

  /// The subgroups take turns. Each is shuffled whenever it is used up. An image without a group comes once, at a
  /// random place.
  func order(using random: inout RandomGenerator) -> [Int] {
    let subgroups = images.imagesBySubgroup
    var remaining = subgroups.map { _ in [Int]() }
    var order: [Int] = []
    let ungrouped = (0..<images.count).filter { images.subgroup(of: $0) == nil }
    let groupedCount = images.count - ungrouped.count
    while order.count < groupedCount {
      for subgroup in random.permutation(of: subgroups.count) {
        if remaining[subgroup].isEmpty { remaining[subgroup] = random.permutation(of: subgroups[subgroup].count) }
        order.append(subgroups[subgroup][remaining[subgroup].removeLast()])
      }
    }
    order.removeLast(order.count - groupedCount)
    for image in ungrouped {
      order.insert(image, at: random.uniform(below: order.count + 1))
    }
    return order
  }

  func loss(on batch: [Int], logWeights: Tensor?, labelSmoothing: Double) -> any ReweightedLoss {
    SubgroupLoss(
      subgroups: batch.map(images.subgroup), logWeights: logWeights ?? initialLogWeights, stepSize: stepSize,
      labelSmoothing: labelSmoothing)
  }

  /// Subgroups without images get no weight.
  private var initialLogWeights: Tensor {
    let present = Set((0..<images.count).compactMap(images.subgroup))
    let values = (0..<images.format.subgroupCount).map { present.contains($0) ? 0 : Float(-1e4) }
    return Tensor([1, values.count], values)
  }
}

/// The loss of GroupDRO for one batch: the cross-entropy of each subgroup, weighted towards those where it is high.
/// Images without a group add their plain cross-entropy, in proportion to their share of the batch.
package struct SubgroupLoss: ReweightedLoss {
  private let subgroups: [Int?]
  private let logWeights: Buffer
  private let stepSize: Float
  private let labelSmoothing: Float

  /// - Parameters:
  ///   - subgroups: that of each image of the batch; `nil` for an image without a group.
  ///   - logWeights: 1 x subgroups, the logarithms of their weights before this step.
  package init(subgroups: [Int?], logWeights: Tensor, stepSize: Double, labelSmoothing: Double = 0) {
    self.subgroups = subgroups
    self.logWeights = logWeights.buffer
    self.stepSize = Float(stepSize)
    self.labelSmoothing = Float(labelSmoothing)
  }

  package func callAsFunction(logits: Tensor, classes: [Int]) -> Tensor {
    let byImage = crossEntropies(logits, classes)
    let weighted = (exp(updatedLogWeights(logits: logits, classes: classes)) * subgroupMeans(of: byImage)).sum()
    guard subgroups.contains(nil) else { return weighted }
    let shares = subgroups.map { $0 == nil ? 1 / Float(subgroups.count) : 0 }
    return weighted * (1 - shares.reduce(0, +)) + (byImage * Tensor(byImage.shape, shares)).sum()
  }

  /// Does not wait for the device.
  package func updatedLogWeights(logits: Tensor, classes: [Int]) -> Tensor {
    logSoftmax(
      Tensor([1, logWeights.count], logWeights) + subgroupMeans(of: crossEntropies(logits.detached, classes)) * stepSize
    )
  }

  /// Returns the loss of each image, 1 x batch.
  private func crossEntropies(_ logits: Tensor, _ classes: [Int]) -> Tensor {
    let classCount = logits.shape[1]
    var targets = [Float](repeating: labelSmoothing / Float(classCount), count: logits.shape.count)
    for (image, classIndex) in classes.enumerated() {
      targets[image * classCount + classIndex] += 1 - labelSmoothing
    }
    return (-(Tensor(logits.shape, targets) * logSoftmax(logits)).sum(axes: [1])).reshaped([1, classes.count])
  }

  /// Returns the mean loss of each subgroup, 1 x subgroups. It is 0 for those that the batch lacks.
  private func subgroupMeans(of losses: Tensor) -> Tensor {
    let subgroupCount = logWeights.count
    var shares = [Float](repeating: 0, count: subgroupCount * subgroups.count)
    for case (let subgroup?, let images) in Dictionary(grouping: subgroups.indices, by: { subgroups[$0] }) {
      for image in images {
        shares[image * subgroupCount + subgroup] = 1 / Float(images.count)
      }
    }
    return matrixProduct(losses, Tensor([subgroups.count, subgroupCount], shares))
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
