import Attribution
import Autodiff
import Kernels
import Networks
import TestKit
import Testing

/// Compares the loss with its definition in PyTorch (`scripts/golden/activation_difference.py`).
@Suite(.onAllDevices) struct ActivationDifferenceTests {
  private struct Case: Decodable {
    let network: TinyNetwork

    /// 1 for irrelevant pixels.
    let region: GoldenTensor

    let value: Double

    /// With respect to the parameters of the convolutions.
    let gradients: [String: GoldenTensor]
  }

  /// - Parameter hasMask: without masks, no pixel is irrelevant.
  private func loss(_ example: Case, _ parameters: Parameters, hasMask: [Bool]? = nil) -> Tensor {
    let network = example.network.network
    let labels = example.network.labels
    let model = TrainingBatch.Model(network, parameters, trainedParameterNames: parameters.names)
    let outputs = network(example.network.batch, parameters, needsInputGradients: true)
    let batch = TrainingBatch(outputs, classes: labels, hasMask: hasMask, model: model) { _ in
      Tensor(Shape(example.region.shape), example.region.values.map { Float($0) })
    }
    return ActivationDifferenceLoss()(batch, CrossEntropy(), Tensor(0))
  }

  @Test func `value and gradients agree with PyTorch`() throws {
    let example = try #require(try Golden<Case>.load("activation_difference", from: .module).first)
    let weights = example.network.weights
    let parameters = weights.requiringGradients(for: weights.names)
    let value = loss(example, parameters)
    #expect(abs(Double(value.scalar) - example.value) < 1e-4 * example.value)
    #expect(!example.gradients.isEmpty)
    for (name, expected) in example.gradients {
      let found = gradient(of: value, wrt: [parameters[name]], isDifferentiable: false)[0]
      #expect(relativeError(found, expected) < 1e-4, "\(name)")
    }
    #expect(loss(example, parameters, hasMask: [false, false, false]).scalar < 1e-5)
  }
}
