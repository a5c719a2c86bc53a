import Attribution
import Autodiff
import Kernels
import Networks
import TestKit
import Testing

/// Compares the variance loss with PyTorch (`scripts/golden/variance_loss.py`).
@Suite(.onAllDevices) struct VarianceLossTests {
  private struct Case: Decodable {
    let layer: String
    let images: GoldenTensor
    let outside: GoldenTensor
    let weights: [GoldenTensor]
    let value: Double
    let gradients: [GoldenTensor]

    func loss(hasMask: [Bool] = [true, true, false], seed: UInt64 = 0) throws -> (value: Double, gradients: [Float]) {
      func tensor(_ golden: GoldenTensor) -> Tensor {
        Tensor(Shape(golden.shape), golden.values.map { Float($0) })
      }

      let layers = ["conv 1x1x4", "conv 1x1x5", "global average", "dense \(weights[5].shape[0])"]
      let network = try Network.sequential("tiny", inputShape: [4, 4, 1], layers: layers)
      let variables = weights.map { tensor($0).asVariable }
      let parameters = Parameters(Array(zip(network.trainableParameterNames, variables)))
      let outputs = network(tensor(images), parameters, layers: [layer])
      let batch = TrainingBatch(outputs, classes: [0, 1, 0], hasMask: hasMask, seed: seed) { _ in tensor(outside) }
      let loss = VarianceLoss(method: HiResCAM(), layers: [layer])(batch, CrossEntropy(), Tensor(0))
      return (Double(loss.scalar), gradient(of: loss, wrt: variables, isDifferentiable: false).flatMap(\.array))
    }
  }

  private let cases: [Case]

  init() throws {
    cases = try Golden<Case>.load("variance_loss", from: .module)
  }

  @Test(arguments: 0..<3) func `value and gradients agree for two and five classes`(index: Int) throws {
    let found = try cases[index].loss()
    #expect(abs(found.value / cases[index].value - 1) < 1e-4)
    #expect(relativeError(found.gradients, cases[index].gradients.flatMap(\.values)) < 1e-4)
  }

  @Test func `estimate for many classes has no bias`() throws {
    let values = try (0..<200).map { try cases[3].loss(seed: $0).value }
    #expect(abs(values.reduce(0, +) / 200 / cases[3].value - 1) < 0.08)
  }

  @Test func `batch without background adds nothing`() throws {
    let found = try cases[1].loss(hasMask: [false, false, false])
    #expect(found.value == 0 && found.gradients.allSatisfy { $0 == 0 })
  }
}
