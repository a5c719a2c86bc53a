import Autodiff
import Kernels
import Networks
import TestKit
import Testing

/// Training the head only: the layers before it are not updated, and no graph is recorded for them.
@Suite(.onAllDevices) struct FreezingTests {
  private let network = TinyNetwork.sequential([[4], [16]], [12, 16, 1], 5, 3)

  @Test func `head consists of the dense layers`() {
    #expect(network.headParameterNames == ["dense1/kernel", "dense1/bias", "dense2/kernel", "dense2/bias"])
  }

  @Test func `frozen convolutions do not change and record no graph`() {
    let first = network.initialParameters(seed: 1)
    let images = TensorRecipe([2, 12, 16, 1], seed: 2).tensor
    var parameters = first
    var optimizer = Adam()
    for _ in 0..<3 {
      let tracked = parameters.requiringGradients(for: network.headParameterNames)
      #expect(!tracked["block1_conv1/kernel"].requiresGradient && !tracked["block2_conv1/bias"].requiresGradient)
      #expect(tracked["dense1/kernel"].requiresGradient)
      let outputs = network(images, tracked)
      // Maps are still available: the graph starts at the activations.
      #expect(outputs.attributionActivations[0].requiresGradient)
      let loss = CrossEntropy()(logits: outputs.logits, classes: [0, 2])
      let frozen = ["block1_conv1/kernel", "block2_conv1/kernel", "block2_conv1/bias"].map { tracked[$0] }
      #expect(gradient(of: loss, wrt: frozen).allSatisfy { $0.array.allSatisfy { $0 == 0 } })
      let gradients = gradient(of: loss, wrt: network.headParameterNames.map { tracked[$0] }, isDifferentiable: false)
      optimizer.update(
        &parameters, gradients: zip(network.headParameterNames, gradients).map { ($0, $1) }, learningRate: 0.01)
    }
    for name in parameters.names {
      let stays = !network.headParameterNames.contains(name)
      #expect((parameters[name].array == first[name].array) == stays, "\(name)")
    }
  }

  @Test func `gradients of the head are the same with frozen convolutions`() {
    let parameters = network.initialParameters(seed: 3)
    let images = TensorRecipe([2, 12, 16, 1], seed: 4).tensor

    func headGradients(_ tracked: Parameters) -> [[Float]] {
      let loss = CrossEntropy()(logits: network(images, tracked).logits, classes: [1, 2])
      return gradient(of: loss, wrt: network.headParameterNames.map { tracked[$0] }).map(\.array)
    }

    let all = headGradients(parameters.requiringGradients(for: parameters.names))
    #expect(headGradients(parameters.requiringGradients(for: network.headParameterNames)) == all)
    #expect(all.joined().contains { $0 != 0 })
  }
}
