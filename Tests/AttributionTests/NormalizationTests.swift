import Attribution
import Autodiff
import Kernels
import Networks
import TestKit
import Testing

/// In training, batch normalization makes the logits of an image depend on the other images. Maps must not depend on
/// them.
@Suite(.onAllDevices) struct NormalizationTests {
  /// A network without kinks, so that finite differences are accurate.
  private func sample() throws -> (network: Network, parameters: Parameters, images: Tensor) {
    var network = Network(name: "normalized", inputShape: [9, 8, 2])
    try network.add("conv1", Convolution(filters: 4, window: .same3x3, hasBias: true))
    try network.add("conv1.act", Activation.silu)
    try network.add("conv2", Convolution(filters: 5, window: Window(3)))
    try network.add("norm", BatchNormalization())
    try network.add("norm.act", Activation.silu)
    try network.add("pool", AveragePool(Window(2, stride: 2)))
    try network.add("flatten", Reshaping([45]))
    try network.add("dense", Dense(3))
    network.attributionLayers = ["conv1"]
    let parameters = network.initialParameters(seed: 3).requiringGradients(for: network.trainableParameterNames)
    return (network, parameters, TensorRecipe([3, 9, 8, 2], seed: 4).tensor)
  }

  @Test func `map of an image does not depend on the other images`() throws {
    let (network, parameters, images) = try sample()
    let outputs = network(images, parameters, training: TrainingMode(seed: 1))
    let first = outputs.logits.gathered(at: ElementIndices([1], for: outputs.logits.buffer), shape: [1]).sum()

    func others(_ constants: [Tensor]) -> [Float] {
      let slope = gradient(of: first, wrt: [outputs.attributionActivations[0]], constants: constants)[0].array
      return Array(slope[(slope.count / 3)...])
    }

    #expect(others(outputs.batchStatistics).allSatisfy { $0 == 0 })
    #expect(others([]).contains { $0 != 0 })
    // Maps treat the statistics as constants.
    let slope = outputs.classGradients(of: [1, 0, 2], wrt: outputs.attributionActivations, isDifferentiable: false)[0]
      .array
    let alone = gradient(
      of: first, wrt: outputs.attributionActivations, isDifferentiable: false, constants: outputs.batchStatistics)[0]
      .array
    #expect(slope.prefix(slope.count / 3) == alone.prefix(slope.count / 3))
  }

  /// Including the statistics in the gradient that a map contains.
  @Test func `gradient of a loss flows through batch statistics`() throws {
    let (network, parameters, images) = try sample()
    let names = ["conv1/kernel", "conv2/kernel", "norm/scale"]
    let check = DerivativeCheck(maxOrder: 1, step: 1 / 64, tolerance: 5e-3)
    let found = check.failures(at: names.map { parameters[$0].detached * 1 }) { weights in
      var moved = parameters
      for (name, weight) in zip(names, weights) {
        moved[name] = weight.requiringGradient
      }
      let outputs = network(images, moved, training: TrainingMode(seed: 1))
      let map = HiResCAM().maps(of: outputs, classes: [1, 0, 2], isDifferentiable: true)[0]
      return (map * map).sum()
    }
    #expect(found == [])
  }

  @Test func `running statistics are updated in training only`() throws {
    let (network, parameters, images) = try sample()
    #expect(network(images, parameters).runningStatistics.isEmpty)
    #expect(
      network(images, parameters, training: TrainingMode(seed: 1, freezesBatchNorm: true)).runningStatistics.isEmpty)
    // Layers with frozen weights keep their running statistics.
    #expect(
      network(images, parameters.requiringGradients(for: []), training: TrainingMode(seed: 1)).runningStatistics.isEmpty
    )
    let averages = network(images, parameters, training: TrainingMode(seed: 1)).runningStatistics
    #expect(averages.map(\.name) == ["norm/mean", "norm/variance"])
    #expect(averages.allSatisfy { $0.value.buffer.isFinite && !$0.value.requiresGradient })
    let changed = network.updatedParameterNames(trained: network.trainableParameterNames)
    #expect(Set(changed).isSuperset(of: averages.map(\.name)))
    #expect(network.updatedParameterNames(trained: network.headParameterNames) == ["dense/kernel", "dense/bias"])
  }
}
