import Autodiff
import Kernels
import Networks

/// Binary classifiers with a single output z, which belongs to the second class. They get the two outputs -z / 2 and
/// z / 2, whose softmax equals the sigmoid of z.
extension Network {
  /// The index of the last dense layer or convolution; `nil` if there is none.
  var lastProductIndex: Int? { layers.lastIndex { $0.operation is Dense || $0.operation is Convolution } }

  /// Returns the network with two outputs, and its weights; `nil` unless it is a classifier with a single output.
  /// - Parameter count: the number of classes that the network is used for; `nil` if it is unknown.
  func pairingOutput(weights: [String: Tensor], classCount count: Int?) throws -> (Network, [String: Tensor])? {
    guard classCount == 1, lastProductIndex != nil else { return nil }
    var weights = weights
    // Without a further layer, the head remains one that a linear probe can fit.
    if isLinearInClassifier, let pair = try? replacingClassifier(classCount: 2) {
      for parameter in pair.parameterDeclarations where weights[parameter.name]?.shape != parameter.shape {
        weights[parameter.name] = weights[parameter.name].map { concatenated([$0 * -0.5, $0 * 0.5]) }
      }
      return (pair, weights)
    }
    // For more classes, a study replaces the last dense layer, which must be the one that gets all features.
    guard count ?? 2 == 2 else { return nil }
    var pair = self
    try pair.pair(output: 0, weights: &weights)
    return (pair, weights)
  }

  /// Adds a layer that makes the two outputs from one of the present ones.
  mutating func pair(output: Int, weights: inout [String: Tensor]) throws {
    let kernel = (0..<classCount).flatMap { row -> [Float] in row == output ? [-0.5, 0.5] : [0, 0] }
    weights["output_pair/kernel"] = Tensor([classCount, 2], kernel)
    weights["output_pair/bias"] = Tensor(repeating: 0, [2])
    try add("output_pair", Dense(2))
  }

  /// Returns the network whose outputs are 1 - z and z instead, for a z that is a probability.
  func complementingPairedOutput() throws -> Network {
    var network = self
    let second = StridedView(offset: 1, sizes: [1], strides: [1])
    let half = try network.add("output_half", Rearrangement(second, shape: [1]))
    let negative = try network.add("output_negative", Activation(.hardSigmoid(alpha: -2, beta: 1)), [half])
    let positive = try network.add("output_positive", Activation(.hardSigmoid(alpha: 2, beta: 0)), [half])
    try network.add("output_probabilities", Concatenation(axis: nil), [negative, positive])
    return network
  }
}
