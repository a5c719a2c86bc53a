import Networks

/// The function that turns the outputs of a classifier into probabilities.
package enum OutputActivation: String, CaseIterable, Sendable {
  case softmax

  /// A sigmoid of each output. Several outputs are independent labels.
  case sigmoid

  /// The sigmoids divided by their sum, for classes that exclude each other.
  case normalizedSigmoid = "normalized_sigmoid"

  /// The outputs are probabilities already.
  case identity = "none"

  /// The functions after which a softmax gives the same probabilities.
  private var steps: [Activation.Function] {
    switch self {
    case .softmax: []
    // log(sigmoid(x)) = -softplus(-x)
    case .sigmoid, .normalizedSigmoid: [.negative, .softplus, .negative]
    case .identity: [.clip(1e-30, .greatestFiniteMagnitude), .logarithm]
    }
  }

  /// Returns a network whose outputs are logits, and its weights, given one whose outputs need this activation.
  /// - Parameter label: the output that is to give the two logits of a label; `nil` for one logit per output.
  package func logits(of imported: ImportedNetwork, label: Int? = nil) throws -> (Network, PretrainedWeights) {
    var extended = imported.network
    var weights = imported.weights
    if let label { try extended.pair(output: label, weights: &weights) }
    if imported.hasSingleOutput || label != nil {
      guard self == .identity else { return (extended, PretrainedWeights(weights)) }
      extended = try extended.complementingPairedOutput()
    }
    for (index, function) in steps.enumerated() {
      try extended.add("output_activation.\(index)", Activation(function))
    }
    return (extended, PretrainedWeights(weights))
  }
}
