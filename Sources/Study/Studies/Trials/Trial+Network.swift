import Images
import Mitigations
import Networks

/// The network of a trial, and which of its layers have to run in each training step.
extension Trial {
  /// The network of the experiment with the head that the arm's mitigations need.
  /// - Precondition: the trial has no `rejectionReason`.
  package var network: Network {
    arm.network(from: experiment.network, for: experiment.source.format)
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

  private var mitigationInputs: Set<MitigationInput> { Set(arm.mitigations.map(\.implementation.input)) }

  /// Whether the outputs of frozen layers can be computed before the training, and are all that the loss needs.
  package var hasConstantFeatures: Bool {
    guard arm.trainableLayers != .all, experiment.augmentation == nil else { return false }
    let needsPixels = !mitigationInputs.isSubset(of: [.nothing, .targetLayers]) && !storesChangedImages
    return !needsPixels && trainedNetwork.featureLayerIndex != Network.imagesIndex
  }

  /// Whether a training step needs more than the input of the head.
  package var trainsOnHeatmaps: Bool { !mitigationInputs.isSubset(of: [.nothing]) && !storesChangedImages }

  /// Whether all epochs use a few changed versions of each image, so that their features are computed once.
  package var storesChangedImages: Bool {
    arm.trainableLayers == .head && experiment.augmentation == nil && weights != nil
      && mitigationInputs.subtracting([.nothing]) == [.changedImages]
      && arm.mitigations.allSatisfy { $0.startEpoch == nil }
  }

  /// Whether the network sees crops of the images, which a locator chooses.
  package var cropsImages: Bool { arm.mitigations.contains(where: \.type.cropsImages) }

  /// Whether a new classifier on the inputs of the head has the benefit of all mitigations. It has not if one of them
  /// changes only the weights of the head.
  package var hasMitigatedHeadInputs: Bool {
    arm.mitigations.allSatisfy { mitigation in
      guard mitigation.implementation.requirement != .counterexamples else { return false }
      let changesInputs = mitigation.type.predictsRegions || storesChangedImages
      return changesInputs || arm.trainableLayers != .head
    }
  }

  /// Whether the tested model is a head that is trained again, with the validation images: in a cross-validation whose
  /// validation results choose nothing. With masks, the features of further changed images would take too long.
  package var refitsHead: Bool {
    fold != nil && arm.trainableLayers == .head && hasConstantFeatures && !arm.comparesEpochs
      && experiment.source.format.segments.isEmpty
      && !arm.mitigations.contains { $0.implementation.requirement == .counterexamples }
  }
}

extension Arm {
  /// Returns a network with the head that the mitigations need.
  func network(from backbone: Network, for format: ImageFormat) -> Network {
    mitigations.reduce(backbone) { $1.implementation.replacingHead(of: $0, for: format) }
  }
}
