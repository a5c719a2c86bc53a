import Images
import Networks

/// The network of a trial.
extension Trial {
  /// The network with the head that the arm's mitigations need.
  /// - Precondition: the trial has no `rejectionReason`.
  package var network: Network {
    arm.network(from: backbone, for: experiment.source.format)
  }

  /// The network with its own head.
  /// - Precondition: the trial has no `rejectionReason`.
  package var backbone: Network {
    var network = arm.validatedBackbone(for: experiment.source.format)
    guard experiment.usesBFloat16, arm.isPretrained, network.gainsFromBFloat16 else { return network }
    network.bfloat16LayerCount =
      switch arm.trainableLayers {
      case .all: 0
      case .from(let layer): min(network.firstIndex(ofLayer: layer) ?? 0, network.featureLayerIndex + 1)
      case .head: network.featureLayerIndex + 1
      }
    return network
  }

  /// The same network, which knows the first layer that is trained.
  package var trainedNetwork: Network {
    var network = network
    network.firstTrainedLayerIndex =
      switch arm.trainableLayers {
      case .all: 0
      case .from(let layer): network.firstIndex(ofLayer: layer)
      case .head: nil
      }
    return network
  }

  /// The trials that train the branches of the model, whose logits are averaged. Usually, that is only this one.
  package var branches: [Trial] {
    guard let index = arm.mitigations.firstIndex(where: { !$0.type.branches.isEmpty }) else { return [self] }
    return arm.mitigations[index].type.branches.map { type in
      var branch = self
      branch.arm.mitigations[index].type = type
      return branch
    }
  }

  /// Whether a new classifier on the inputs of the head would benefit from all mitigations. It would not if one of
  /// them changes only the weights of the head. An adjustment for groups applies to the new classifier too.
  package var hasMitigatedHeadInputs: Bool {
    !arm.usesCounterexamples && arm.headPenalty == nil
      && (arm.trainableLayers != .head || arm.mitigationInput == .nothing)
  }
}

extension Arm {
  /// Returns why the head cannot be a linear probe; `nil` if it can.
  func obstacleToLinearProbe(backbone: Network, format: ImageFormat) -> String? {
    guard let plan = headPlan else {
      return "needs `weights`, `trainable_layers: head` and no `augmentation`"
    }
    guard plan == .stored || plan == .storedForChangedImages else { return "cannot add a term to the loss" }
    guard classificationLoss == .crossEntropy else { return "needs `classification_loss: cross_entropy`" }
    return network(from: backbone, for: format).hasLinearHead ? nil : "needs a linear head"
  }

  /// Returns why the head cannot be trained again with the validation images; `nil` if it can.
  func obstacleToRefitting(on source: ImageSource) -> String? {
    // Without classes, the images have not been read, and the folds are unknown.
    guard source.foldCount != nil || source.format.classes.isEmpty else { return "needs `split: {folds: N}`" }
    // Another training by gradient descent gives another function, which no held-out image is left to calibrate.
    guard isLinearProbe || (source.format.classes.isEmpty && headPlan != nil) else {
      return "needs a linear probe: `weights`, `trainable_layers: head` and `optimizer: lbfgs`"
    }
    return usesCounterexamples ? "does not apply to last-layer retraining" : nil
  }

  /// Returns a network with the head that the mitigations need.
  func network(from backbone: Network, for format: ImageFormat) -> Network {
    mitigations.reduce(backbone) { $1.implementation.replacingHead(of: $0, for: format) }
  }
}
