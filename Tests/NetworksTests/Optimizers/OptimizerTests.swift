import Autodiff
import Foundation
import Kernels
import Networks
import TestKit
import Testing

@Suite(.onAllDevices) struct OptimizerTests {
  struct Case: Decodable {
    let name: String
    let parameters: [String: TensorRecipe]
    let gradients: [[String: TensorRecipe]]
    let steps: [[String: GoldenTensor]]
  }

  private func optimizer(_ name: String) throws -> any Optimizer {
    switch name {
    case "adam": Adam()
    case "sgd", "sgd, clipped": SGD(momentum: 0.75)
    case "plain sgd": SGD(momentum: 0)
    case "adamw", "adamw, rates by parameter": Adam(weightDecay: 0.5)
    case "sgd, weight decay": SGD(momentum: 0.75, weightDecay: 0.5)
    default: throw CocoaError(.keyValueValidation)
    }
  }

  /// Five steps, compared with torch.optim in Float64; optionally interrupted after the second one and resumed from the
  /// saved state.
  @Test(arguments: [false, true]) func `steps agree with PyTorch`(isInterrupted: Bool) throws {
    let cases: [Case] = try Golden.load("optimizers", from: .module)
    #expect(cases.count == 7)
    for example in cases {
      var optimizer = try optimizer(example.name)
      let names = example.parameters.keys.sorted()
      var parameters = Parameters(try names.map { ($0, try #require(example.parameters[$0]).tensor) })
      for (step, gradients) in example.gradients.enumerated() {
        if isInterrupted, step == 2 {
          let state = optimizer.state
          optimizer = try self.optimizer(example.name)
          optimizer.state = state
        }
        var tensors = try names.map { try #require(gradients[$0]).tensor }
        if example.name == "sgd, clipped" { tensors = clipped(tensors, maxNorm: 0.75) }
        optimizer.update(&parameters, gradients: zip(names, tensors).map { ($0, $1) }) { name in
          example.name == "adamw, rates by parameter" && name == "b" ? 0.25 : 0.125
        }
        #expect(optimizer.state.steps == step + 1)
        for name in names {
          let expected = try #require(example.steps[step][name])
          #expect(relativeError(parameters[name], expected) < 1e-5, "\(example.name), step \(step), \(name)")
        }
      }
    }
  }

  @Test(arguments: ["adam", "sgd"]) func `parameters without a gradient do not change`(name: String) throws {
    var parameters = Parameters([("a", Tensor([2], [1, 2])), ("b", Tensor([2], [3, 4]))])
    var optimizer = try optimizer(name)
    optimizer.update(&parameters, gradients: [("a", Tensor([2], [1, 1]))], learningRate: 0.5)
    #expect(parameters["a"].array != [1, 2])
    #expect(parameters["b"].array == [3, 4])
    #expect(optimizer.state.slots.keys.allSatisfy { $0.hasSuffix("/a") })
  }

  /// New parameters must not retain the graph of the previous step.
  @Test(arguments: ["adam", "sgd"]) func `updates record no graph`(name: String) throws {
    var parameters = Parameters([("a", Tensor([2], [1, 2]).asVariable)])
    var optimizer = try optimizer(name)
    for _ in 0..<2 {
      let variable = parameters["a"].asVariable
      let slope = gradient(of: variable * variable, wrt: [variable])[0]
      optimizer.update(&parameters, gradients: [("a", slope)], learningRate: 0.5)
      #expect(!parameters["a"].requiresGradient)
      #expect(optimizer.state.slots.values.allSatisfy { !$0.requiresGradient })
    }
  }
}

@Suite struct WeightAverageTests {
  /// The weights are 0 before the first step, and 1 after all steps.
  @Test func `average follows the weights quickly at first`() {
    var average = WeightAverage(decay: 0.5, values: ["a": Tensor([1], [0])])
    let parameters = Parameters([("a", Tensor([1], [1])), ("b", Tensor([1], [7]))])
    var distance = 1.0
    for step in 1...12 {
      average.add(parameters, step: step)
      // The limit (1 + step) / (10 + step) reaches the decay in step 8.
      distance *= step < 8 ? Double(1 + step) / Double(10 + step) : 0.5
      #expect(abs(Double(parameters.replacing(average.values)["a"].scalar) - (1 - distance)) < 1e-6)
    }
    #expect(parameters.replacing(average.values)["b"].scalar == 7)
    #expect(parameters["a"].scalar == 1)
  }
}
