import Autodiff
import Foundation
import Kernels
import Networks
import TestKit
import Testing

/// Compares whole networks, from the images to the gradient of every weight, with PyTorch in Float64.
@Suite(.onAllDevices) struct GoldenNetworkTests {
  struct Case: Decodable {
    let name: String
    let network: TinyNetwork
    let loss: String
    let activations: GoldenTensor
    let logits: GoldenTensor
    let value: Double
    let gradients: [String: GoldenTensor]

    var classificationLoss: any ClassificationLoss {
      loss == "cross_entropy" ? CrossEntropy() : SigmoidMeanSquaredError()
    }
  }

  @Test func `forward pass and gradients agree with PyTorch`() throws {
    let cases: [Case] = try Golden.load("networks", from: .module)
    #expect(cases.count == 3)
    for example in cases {
      let network = example.network.network
      let weights = example.network.weights.requiringGradients(for: example.network.weights.names)
      let outputs = network(example.network.batch, weights)
      #expect(relativeError(outputs.attributionActivations[0], example.activations) < 1e-5, "\(example.name)")
      #expect(relativeError(outputs.logits, example.logits) < 1e-5, "\(example.name)")

      let loss = example.classificationLoss(logits: outputs.logits, classes: example.network.labels)
      #expect(loss.shape == .scalar)
      #expect(abs(Double(loss.scalar) - example.value) < 1e-5 * example.value, "\(example.name)")

      let gradients = gradient(of: loss, wrt: weights.names.map { weights[$0] }, isDifferentiable: false)
      #expect(Set(weights.names) == Set(example.gradients.keys))
      for (name, slope) in zip(weights.names, gradients) {
        let expected = try #require(example.gradients[name])
        #expect(relativeError(slope, expected) < 2e-5, "\(name) of \(example.name)")
      }
    }
  }

  /// Layers whose activations are returned apply bias and ReLU before pooling, the others after it, with the same
  /// result.
  @Test(arguments: [["block1_conv1"], ["block2_conv1"], ["block3_conv1"], ["block2_conv1", "block1_conv1"]])
  func `activations of any layers can be returned`(layers: [String]) throws {
    let example = try #require(try Golden<Case>.load("networks", from: .module).first)
    let network = example.network.network
    let weights = example.network.weights.requiringGradients(for: example.network.weights.names)
    let outputs = network(example.network.batch, weights, layers: layers)
    #expect(relativeError(outputs.logits, example.logits) < 1e-5)
    for layer in layers {
      let size = try #require(network.mapSize(ofLayer: layer))
      let activations = outputs.activations(of: layer)
      #expect(Array(activations.shape.sizes[0..<3]) == [3, size.rows, size.columns])
      #expect(activations.array.allSatisfy { $0 >= 0 } && activations.requiresGradient)
    }
    #expect(outputs.activations(of: network.attributionLayers[0]) === outputs.attributionActivations[0])

    let loss = example.classificationLoss(logits: outputs.logits, classes: example.network.labels)
    for (name, slope) in zip(weights.names, gradient(of: loss, wrt: weights.names.map { weights[$0] })) {
      #expect(relativeError(slope, try #require(example.gradients[name])) < 2e-5, "\(name)")
    }
  }

  /// Without `needsInputGradients`, no graph is recorded before the last layer.
  @Test func `input gradients are available on request`() throws {
    let example = try #require(try Golden<Case>.load("networks", from: .module).first)
    let network = example.network.network
    let images = example.network.batch
    let weights = example.network.weights
    #expect(network(images, weights).images == nil)
    let outputs = network(images, weights, needsInputGradients: true)
    let tracked = try #require(outputs.images)
    let slope = gradient(of: outputs.logits.sum(), wrt: [tracked])[0]
    #expect(slope.shape == images.shape && slope.array.contains { $0 != 0 })
    #expect(network(images, weights).logits.array == outputs.logits.array)
    #expect(network(images, weights, layers: ["block1_conv1"]).images == nil)
  }
}
