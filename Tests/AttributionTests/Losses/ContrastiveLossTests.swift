import Attribution
import Autodiff
import Kernels
import Networks
import TestKit
import Testing

/// Compares the loss and ContrastiveCAM with their definitions in PyTorch (`scripts/golden/contrastive.py`).
@Suite(.onAllDevices) struct ContrastiveLossTests {
  private struct Case: Decodable {
    let network: TinyNetwork
    let outside: TensorRecipe

    /// The HiResCAM maps of all classes: batch x classes x rows x columns.
    let classMaps: GoldenTensor

    /// The magnitudes of the true class's map minus that of its strongest rival, and the loss of this contrast.
    let rivalMaps: GoldenTensor

    let rivalLoss: Double
    let rivalGradients: [String: GoldenTensor]

    func loss(_ parameters: Parameters, seed: UInt64) -> Tensor {
      let outputs = network.network(network.batch, parameters)
      let batch = TrainingBatch(outputs, classes: network.labels, seed: seed) { _ in outside.tensor }
      return MapFunctionLoss(ContrastiveLoss(), method: HiResCAM())(batch, CrossEntropy(), Tensor(0))
    }
  }

  private func example(classCount: Int) throws -> Case {
    try #require(try Golden<Case>.load("contrastive", from: .module).first { $0.classMaps.shape[1] == classCount })
  }

  @Test(arguments: 1...3 as ClosedRange<UInt64>)
  func `with two classes, value and gradients agree with PyTorch for any seed`(seed: UInt64) throws {
    let example = try example(classCount: 2)
    let weights = example.network.weights
    let parameters = weights.requiringGradients(for: weights.names)
    let loss = example.loss(parameters, seed: seed)
    #expect(abs(Double(loss.scalar) - example.rivalLoss) < 1e-5)
    for name in weights.names {
      let found = gradient(of: loss, wrt: [parameters[name]], isDifferentiable: false)[0]
      #expect(relativeError(found, try #require(example.rivalGradients[name])) < 1e-4, "\(name)")
    }
  }

  @Test func `with four classes, the loss is that of the seed's contrast of PyTorch's maps`() throws {
    let example = try example(classCount: 4)
    let maps = Tensor(Shape(example.classMaps.shape), example.classMaps.values.map { Float($0) })
    let losses = (1...3 as ClosedRange<UInt64>).map { seed in
      let contrasts = ContrastiveLoss.randomContrasts(batchSize: 2, classCount: 4, seed: seed)
      let magnitudes = abs((maps * contrasts.reshaped([2, 4, 1, 1])).sum(axes: [1]))
      let expected = ((magnitudes * example.outside.tensor).sum(axes: [1, 2]) / magnitudes.sum(axes: [1, 2])).mean()
      let loss = example.loss(example.network.weights, seed: seed).scalar
      #expect(abs(loss - expected.scalar) < 1e-5)
      return loss
    }
    #expect(Set(losses).count == 3)
  }

  /// The loss contains a gradient, so that this checks derivatives of second order.
  @Test func `gradients agree with finite differences`() throws {
    let example = try example(classCount: 4)
    let weights = example.network.weights
    // Small steps, since the map jumps if a unit becomes active or inactive between them.
    let check = DerivativeCheck(maxOrder: 1, step: 0x1p-11, tolerance: 1e-2)
    let failures = check.failures(at: weights.names.map { weights[$0] }) { tensors in
      example.loss(Parameters(Array(zip(weights.names, tensors))), seed: 1)
    }
    #expect(failures == [])
  }

  /// Softmax ignores such a change, which the losses on the map of one class do not.
  @Test func `loss does not change if the same map is added to those of all classes`() throws {
    let example = try example(classCount: 4)
    var shifted = example.network.weights
    shifted["dense2/kernel"] = shifted["dense2/kernel"] + TensorRecipe([6, 1], seed: 5).tensor
    let original = example.loss(example.network.weights, seed: 1).scalar
    #expect(abs(example.loss(shifted, seed: 1).scalar - original) < 1e-5)
  }

  @Test func `negative values count like positive ones, and an empty map has the maximum loss`() {
    let maps = Tensor([2, 1, 4], [4, 2, -5, -1, 0, 0, 0, 0]).asVariable
    let losses = ContrastiveLoss().perSample(map: maps, outside: Tensor([2, 1, 4], [0, 1, 1, 0, 0, 1, 1, 0]))
    #expect(relativeError(losses.array, [7.0 / 12, 1]) < 1e-6)
    #expect(gradient(of: losses, wrt: [maps])[0].buffer.isFinite)
  }

  @Test(arguments: [2, 3, 1000]) func `each image has its own contrast of sum 0 and norm 1`(classCount: Int) {
    let contrasts = ContrastiveLoss.randomContrasts(batchSize: 8, classCount: classCount, seed: 7)
    #expect(contrasts.sum(axes: [1]).array.allSatisfy { abs($0) < 1e-5 })
    #expect((contrasts * contrasts).sum(axes: [1]).array.allSatisfy { abs($0 - 1) < 1e-5 })
    #expect(Set(contrasts.gathered(columns: [Int](repeating: 0, count: 8)).array).count == (classCount == 2 ? 2 : 8))
    #expect(contrasts.array == ContrastiveLoss.randomContrasts(batchSize: 8, classCount: classCount, seed: 7).array)
  }

  @Test(arguments: [2, 4]) func `ContrastiveCAM agrees with PyTorch`(classCount: Int) throws {
    let example = try example(classCount: classCount)
    let explainer = Explainer(example.network.network, example.network.weights)
    let maps = ContrastiveCAM().map(of: explainer, example.network.batch, classes: example.network.labels)
    #expect(relativeError(maps, example.rivalMaps) < 1e-5)
  }
}
