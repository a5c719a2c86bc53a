import Attribution
import Autodiff
import Foundation
import Randomness
import TestKit
import Testing

/// Losses on maps with positive values.
@Suite(.onAllDevices) struct HeatmapLossTests {
  struct Case: Decodable {
    let loss: String
    let maps: TensorRecipe
    let outside: TensorRecipe
    let cotangent: TensorRecipe
    let direction: TensorRecipe
    let value: GoldenTensor
    let first: GoldenTensor
    let second: GoldenTensor
  }

  @Test func `values and derivatives agree with PyTorch`() throws {
    let cases: [Case] = try Golden.load("losses", from: .module)
    #expect(Set(cases.map(\.loss)) == ["paper", "energy", "l1", "mask", "dice", "contrastive"])
    for example in cases {
      let maps = example.maps.tensor.asVariable
      let value = try mapFunction(example.loss).losses(map: maps, outside: example.outside.tensor)
      #expect(relativeError(value, example.value) < 1e-5)
      let first = gradient(of: value, wrt: [maps], cotangent: example.cotangent.tensor)[0]
      #expect(relativeError(first, example.first) < 1e-5)
      let second = gradient(of: first, wrt: [maps], cotangent: example.direction.tensor)[0]
      #expect(relativeError(second, example.second) < 1e-5)
    }
  }

  /// Values in steps of 1/4, away from zero, so that neither ReLU nor the maximum changes within the finite
  /// differences.
  @Test(arguments: ["paper", "energy", "l1", "dice", "contrastive"])
  func `derivatives agree with finite differences to second order`(name: String) throws {
    var random = RandomGenerator(seed: 1)
    let loss = try heatmapLoss(name)
    let maps = Tensor([2, 3, 4], random.permutation(of: 24).map { (Float($0) - 11.5) / 4 })
    let outside = TensorRecipe([2, 3, 4], seed: 2, scale: 0.5, shift: 0.5).tensor
    let found = DerivativeCheck().failures(at: [maps]) { loss.perSample(map: $0[0], outside: outside) }
    #expect(found == [])
  }

  @Test func `known values`() throws {
    let map = Tensor([2, 1, 4], [4, 2, -5, 0, 1, 0, 0, 3])
    let outside = Tensor([2, 1, 4], [0, 1, 1, 1, 1, 0, 0, 0.5])
    #expect(relativeError(PaperLoss().perSample(map: map, outside: outside).array, [0.125, 5.0 / 24]) < 1e-6)
    #expect(relativeError(EnergyLoss().perSample(map: map, outside: outside).array, [1.0 / 3, 0.625]) < 1e-6)
    #expect(relativeError(L1Loss().perSample(map: map, outside: outside).array, [0.125, (1.0 / 3 + 2.5) / 4]) < 1e-6)
    // 2 x 1 over 1.5 + 1; 2 x 0.5 over 4/3 + 2.5.
    #expect(relativeError(DiceLoss().perSample(map: map, outside: outside).array, [0.2, 1 - 6.0 / 23]) < 1e-6)

    func softplus(_ x: Double) -> Double {
      log(1 + exp(x))
    }

    let mask = [(softplus(2) + softplus(-5) + softplus(0)) / 3, (softplus(1) + softplus(3) / 2) / 1.5]
    #expect(relativeError(try manualFormula("mask").losses(map: map, outside: outside).array, mask) < 1e-5)
  }

  @Test(arguments: formLosses) func `loss is 0 for a map inside the mask and maximal for one outside`(name: String)
    throws
  {
    let loss = try heatmapLoss(name)
    let outside = Tensor([1, 2, 2], [1, 0, 1, 1])
    #expect(loss.perSample(map: Tensor([1, 2, 2], [-1, 5, 0, -3]), outside: outside).array == [0])
    let worst = loss.perSample(map: Tensor([1, 2, 2], [2, 0, 2, 2]), outside: outside).scalar
    #expect(worst == (name == "paper" ? 0.75 : 1))
  }

  /// The case of control arms without a mask.
  @Test(arguments: ["paper", "energy", "mask", "contrastive"])
  func `loss and gradient are zero if nothing is outside the mask`(
    name: String
  ) throws {
    let map = Tensor([1, 2, 2], [-1, 5, 0, 3]).asVariable
    let value = try mapFunction(name).losses(map: map, outside: Tensor(repeating: 0, [1, 2, 2]))
    #expect(value.array == [0])
    #expect(gradient(of: value, wrt: [map])[0].array == [0, 0, 0, 0])
  }

  @Test(arguments: formLosses + ["contrastive"]) func `loss does not depend on the scale of the map`(name: String)
    throws
  {
    let loss = try heatmapLoss(name)
    let map = TensorRecipe([3, 4, 5], seed: 3).tensor
    let outside = TensorRecipe([3, 4, 5], seed: 4, scale: 0.5, shift: 0.5).tensor
    let expected = loss.perSample(map: map, outside: outside).array.map(Double.init)
    for scale in [Float(0x1p-20), 0x1p20, 0x1p100, 0x1p127] {
      let variable = (map * scale).asVariable
      let value = loss.perSample(map: variable, outside: outside)
      #expect(relativeError(value.array, expected) < 1e-5, "\(scale)")
      #expect(gradient(of: value, wrt: [variable])[0].buffer.isFinite, "\(scale)")
    }
  }
}
