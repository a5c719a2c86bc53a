import Networks

/// The function that turns the outputs of a classifier into probabilities.
package enum OutputActivation: String, CaseIterable, Sendable {
  case softmax

  /// A sigmoid of each output. The results are divided by their sum, since an image has a single class.
  case sigmoid

  /// The outputs are probabilities already.
  case identity = "none"

  /// The functions after which a softmax gives the same probabilities.
  private var steps: [Activation.Function] {
    switch self {
    case .softmax: []
    // log(sigmoid(x)) = -softplus(-x)
    case .sigmoid: [.negative, .softplus, .negative]
    case .identity: [.clip(1e-30, .greatestFiniteMagnitude), .logarithm]
    }
  }

  /// Returns a network whose outputs are logits, given one whose outputs need this activation.
  package func logits(of imported: ImportedNetwork) throws -> Network {
    var extended = imported.network
    if imported.hasSingleOutput {
      guard self == .identity else { return extended }
      extended = try extended.complementingPairedOutput()
    }
    for (index, function) in steps.enumerated() {
      try extended.add("output_activation.\(index)", Activation(function))
    }
    return extended
  }
}
