import Images
import Networks
import Randomness

/// Trains the last layer again, on images in which the shortcut is absent or misleads: deep feature reweighting
/// (Kirichenko et al., 2023).
struct LastLayerRetraining: Mitigation {
  /// The number of steps on a folder of counterexamples.
  fileprivate static let stepCount = 200

  /// The number of subsets in the authors' code.
  fileprivate static let subsetCount = 20

  func unsupportedLayer(of network: Network) -> String? {
    network.headParameterNames.isEmpty ? network.layers.last?.name : nil
  }

  func conflict(with arm: ArmContext) -> String? {
    guard let (network, format) = arm.model, format.hasGroupColumn, network.lastLayerInputIndex == nil else {
      return nil
    }
    return "`last_layer_retraining` needs a network that ends with a dense layer with biases; choose another `model`"
  }

  func didEndTraining(_ model: inout some RetrainableModel) throws {
    guard let images = model.counterexamples, !images.training.imagesBySubgroup.isEmpty else {
      model.warn("no counterexamples to train the last layer on")
      return
    }
    guard images.training.format.hasGroupColumn else {
      // On ten images per class, this is as accurate as logistic regression. With less decay, the random initial
      // weights would still have an effect.
      return try model.retrainHead(on: images, steps: Self.stepCount, learningRate: 2e-2, weightDecay: 1)
    }
    let subgroups = images.training.imagesBySubgroup
    let size = subgroups.map(\.count).min() ?? 0
    var random = RandomGenerator(seed: RandomGenerator.derive(model.seed, "subsets"))
    let subsets = (0..<Self.subsetCount).map { _ in
      subgroups.flatMap { members in random.permutation(of: members.count).prefix(size).map { members[$0] } }
    }
    try model.fitLastLayer(on: images, subsets: subsets)
  }
}

extension MitigationKind {
  package static let lastLayerRetraining = MitigationKind(
    name: "last_layer_retraining", title: "last-layer retraining",
    definition: """
      no extra loss term: after the training, the last layer is replaced by one that is trained on images in which \
      the shortcut is absent or misleads, and as many others; if the dataset has groups, these are from half of the \
      validation patients, and the other half calibrates and scores the model
      """,
    reference: """
      Kirichenko, P., Izmailov, P., Wilson, A. G. (2023). Last layer re-training is sufficient for robustness to \
      spurious correlations. ICLR.
      """,
    origin: """
      It is a variant of deep feature reweighting (Kirichenko et al., 2023), which averages L1-regularized regressions \
      on group-balanced subsets of all validation images, and tunes their penalty. Here, the regressions on \
      \(LastLayerRetraining.subsetCount) such subsets have a fixed L2 penalty. On a folder of counterexamples, one \
      layer is trained by \(LastLayerRetraining.stepCount) steps of AdamW.
      """,
    requirement: .counterexamples
  ) { _ in LastLayerRetraining() }
}
