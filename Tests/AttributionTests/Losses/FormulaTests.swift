import Attribution
import Autodiff
import Kernels
import Networks
import TestKit
import Testing

/// The values and gradients of formulas.
@Suite(.onAllDevices) struct FormulaTests {
  private static let builtInFormulas = [
    "paper": "ratio(mean(relu(map) * outside), max(map))",
    "energy": "ratio(sum(relu(map) * outside), sum(relu(map)))",
    "contrastive": "ratio(sum(abs(contrast) * outside), sum(abs(contrast)))",
  ]

  /// A network with four classes and two images.
  private struct Case: Decodable {
    let network: TinyNetwork
  }

  private func builtInLoss(_ name: String) throws -> any HeatmapLoss {
    let type = try #require(namedLosses.first { $0.name == name })
    return try #require(type.init() as? any HeatmapLoss)
  }

  /// Returns the value of a loss, followed by its gradients with respect to all weights.
  private func valueAndGradients(of loss: any ExplanationLoss, hasMask: [Bool]? = nil) throws -> [Double] {
    let example = try #require(try Golden<Case>.load("contrastive", from: .module).last).network
    let names = example.weights.names
    let parameters = example.weights.requiringGradients(for: names)
    let outputs = example.network(
      example.batch, parameters, layers: loss.layers, needsInputGradients: loss.needsInputGradients)
    let batch = TrainingBatch(outputs, classes: example.labels, hasMask: hasMask, seed: 3) { geometry in
      let shape: Shape = [example.labels.count, geometry.rows.cellCount, geometry.columns.cellCount]
      return Tensor(shape, (0..<shape.count).map { Float($0 % 5) / 4 })
    }
    let value = loss(batch, CrossEntropy(), Tensor(0))
    let gradients = gradient(of: value, wrt: names.map { parameters[$0] }, isDifferentiable: false)
    return ([value] + gradients).flatMap(\.array).map(Double.init)
  }

  private func expectEqual(_ found: [Double], _ expected: [Double], sourceLocation: SourceLocation = #_sourceLocation) {
    #expect(expected.dropFirst().contains { $0 != 0 }, sourceLocation: sourceLocation)
    #expect(relativeError(found.map { Float($0) }, expected) < 1e-5, sourceLocation: sourceLocation)
  }

  @Test(arguments: ["paper", "energy", "contrastive"])
  func `formula of a built-in loss has its gradients with respect to all weights`(name: String) throws {
    let formula = try Formula(try #require(Self.builtInFormulas[name]))
    let found = try valueAndGradients(of: MapFunctionLoss(formula, method: HiResCAM()))
    let expected = try valueAndGradients(of: MapFunctionLoss(builtInLoss(name), method: HiResCAM()))
    expectEqual(Array(found.dropFirst()), Array(expected.dropFirst()))
  }

  @Test func `method, class, layers and missing masks apply as to a built-in loss`() throws {
    let formula = try Formula(try #require(Self.builtInFormulas["energy"]))
    let layers = ["block1_conv1", "block2_conv1"]
    let loss = MapFunctionLoss(formula, method: GradCAM(), explainsPredictedClass: true, layers: layers)
    let builtIn = MapFunctionLoss(EnergyLoss(), method: GradCAM(), explainsPredictedClass: true, layers: layers)
    let hasMask = [false, true]
    expectEqual(try valueAndGradients(of: loss, hasMask: hasMask), try valueAndGradients(of: builtIn, hasMask: hasMask))
  }

  @Test func `formula with all three maps equals the sum of the built-in losses`() throws {
    let text = """
      sum((gradient * outside)^2) + ratio(sum(relu(map) * outside), sum(relu(map)))
        + ratio(sum(abs(contrast) * outside), sum(abs(contrast)))
      """
    let rightReasons = try valueAndGradients(of: RightReasonsLoss())
    let energy = try valueAndGradients(of: MapFunctionLoss(EnergyLoss(), method: HiResCAM()))
    let contrastive = try valueAndGradients(of: MapFunctionLoss(ContrastiveLoss(), method: HiResCAM()))
    let sums = rightReasons.indices.map { rightReasons[$0] + energy[$0] + contrastive[$0] }
    expectEqual(try valueAndGradients(of: MapFunctionLoss(Formula(text), method: HiResCAM())), sums)
    let gradientOnly = try Formula("sum((gradient * outside)^2)")
    expectEqual(try valueAndGradients(of: MapFunctionLoss(gradientOnly, method: HiResCAM())), rightReasons)
  }

  @Test(arguments: ["paper", "energy", "contrastive"])
  func `formula of a built-in loss has its gradients for empty maps`(name: String) throws {
    let formula = try Formula(try #require(Self.builtInFormulas[name]))
    let kind = try #require(formula.maps.first)
    let samples: [[Float]] = [[0, 0, 0, 0], [-1, -2, -3, -4], [1e-10, -1e-10, 1e-10, 0], [1, -2, 3, 0.5]]
    let map = Tensor([4, 2, 2], Array(samples.joined())).asVariable
    let outside = Tensor([1, 2, 2], [1, 0, 0.25, 1]).broadcast(to: map.shape)
    let found = gradient(of: formula.perSample([kind: MaskedMap(kind, values: map, outside: outside)]), wrt: [map])[0]
    let expected = gradient(of: try builtInLoss(name).perSample(map: map, outside: outside), wrt: [map])[0]
    #expect(found.shape == expected.shape)
    for (value, reference) in zip(found.array, expected.array) {
      #expect(abs(value - reference) <= 1e-5 * abs(reference))
    }
  }

  private static let values: [(String, Double)] = [
    ("sum(map)", 3), ("mean(map)", 0.75), ("max(map)", 4), ("min(map)", -2), ("sum(abs(map))", 7),
    ("sum(relu(map))", 5), ("sum(max(map, 0.5))", 6), ("sum(min(map, outside))", -1), ("sqrt(max(map))", 2),
    ("exp(min(map))", 0.135335), ("log(max(map))", 1.386294), ("sigmoid(min(map))", 0.119203),
    ("tanh(min(map))", -0.964028), ("softplus(min(map))", 0.126928), ("sum(map * outside)", -1),
    ("sum(map * inside)", 4), ("sum(map) * sum(outside)", 7.5), ("sum(gradient) * sum(outside)", 15),
    ("sum(gradient * outside / sum(outside)) + max(map)", 5), ("ratio(sum(map), max(map))", 0.75),
    ("sum(ratio(map, max(map)))", 0.75), ("ratio(sum(map), min(outside))", 1), ("sum(map * detach(map))", 21),
    ("1 + 2 * sum(map)", 7), ("(1 + 2) * sum(map)", 9), ("sum(map) - 2 - 3", -2), ("sum(map) / 2 / 3", 0.5),
    ("-sum(map)^2", -9), ("max(map)^-0.5", 0.5), ("2 * -sum(map)", -6), ("sum(map) * 1.5e+1", 45),
  ]

  @Test(arguments: values) func `functions and operators have their usual values`(text: String, value: Double) throws {
    let formula = try Formula(text)
    let inputs: [LossMap: MaskedMap] = [
      .classMap: MaskedMap(
        .classMap, values: Tensor([1, 4], [4, -2, 1, 0]), outside: Tensor([1, 4], [0, 1, 1, 0.5])),
      .gradient: MaskedMap(
        .gradient, values: Tensor([1, 5], [1, 1, 1, 1, 1]), outside: Tensor([1, 5], [1, 1, 1, 0, 0])),
    ]
    let found = formula.perSample(inputs.filter { formula.maps.contains($0.key) })
    #expect(abs(Double(found.scalar) - value) < 1e-5)
  }

  @Test func `no gradient flows through detach, and that of sqrt is finite at 0`() throws {
    let map = Tensor([1, 2], [0, 3]).asVariable
    let inputs = [LossMap.classMap: MaskedMap(.classMap, values: map, outside: Tensor([1, 2], [1, 1]))]
    #expect(gradient(of: try Formula("sum(map * detach(map))").perSample(inputs), wrt: [map])[0].array == [0, 3])
    #expect(gradient(of: try Formula("sum(sqrt(map))").perSample(inputs), wrt: [map])[0].buffer.isFinite)
  }
}
