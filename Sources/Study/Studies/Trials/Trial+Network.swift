import Images
import Networks

extension Trial {
  /// The network with the head that the arm's mitigations need.
  /// - Precondition: the trial has no `rejectionReason`.
  package var network: Network { settings.network(from: baseNetwork, for: experiment.source.format) }

  /// The network before any mitigation replaces its head. Its frozen layers may round their products.
  /// - Precondition: the trial has no `rejectionReason`.
  package var baseNetwork: Network {
    var network: Network
    do {
      network = try settings.backbone(for: experiment.source.format)
    } catch {
      preconditionFailure("trial \(id) has not been validated: \(error)")
    }
    guard experiment.usedPrecision != .float32, settings.isPretrained else { return network }
    network.round(to: experiment.usedPrecision, before: settings.trainableLayers.firstIndex(in: network) ?? .max)
    return network
  }

  /// The `network` as it is used in training, with `firstTrainedLayerIndex` set.
  package var networkForTraining: Network {
    var network = network
    network.firstTrainedLayerIndex = settings.trainableLayers.firstIndex(in: network)
    return network
  }

  /// One trial per member of the arm's ensemble, whose members' logits are averaged; `[self]` if there is no ensemble.
  package var branches: [Trial] {
    guard let index = settings.mitigations.firstIndex(where: \.isEnsemble) else { return [self] }
    return settings.mitigations[index].type.parts.map { type in
      var branch = self
      branch.settings.mitigations[index].type = type
      return branch
    }
  }
}

extension TrainingSettings {
  /// Whether a mitigation removes the shortcut only from the logits, so that the features may still encode the
  /// shortcut.
  package var mitigatesOnlyLogits: Bool {
    // Group logit adjustment does not count: `PatientClassifier` applies the same offsets itself.
    mitigationsExceptLogitOffsets.contains {
      [.groups, .counterexamples].contains($0.requirement) || ($0.input != .nothing && !$0.isSwitchedOff)
    }
  }

  /// Returns a network with the head that the mitigations need.
  func network(from baseNetwork: Network, for format: ImageFormat) -> Network {
    mitigations.reduce(baseNetwork) { $1.implementation.replacingHead(of: $0, for: format) }
  }
}
