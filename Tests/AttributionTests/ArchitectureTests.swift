import Attribution
import Autodiff
import Kernels
import Networks
import TestKit
import Testing

/// Compares whole architectures with torchvision in Float64: logits, maps, and the gradient of a heatmap loss with
/// respect to every weight.
@Suite(.onAllDevices) struct ArchitectureTests {
  struct Case: Decodable, Sendable {
    struct Weight: Decodable, Sendable {
      let name: String
      let recipe: TensorRecipe
    }

    /// The norm of a gradient and some of its elements, including the largest.
    struct Gradient: Decodable, Sendable {
      let name: String
      let norm: Double
      let indices: [Int]
      let values: [Double]
    }

    let name: String
    let isTraining: Bool
    let layer: String
    let labels: [Int]
    let images: TensorRecipe
    let outside: TensorRecipe
    let weights: [Weight]
    let logits: GoldenTensor
    let hirescam: GoldenTensor
    let gradcam: GoldenTensor
    let loss: Double
    let gradients: [Gradient]
  }

  /// Relative to the largest magnitude.
  private static let tolerance = 1e-4

  @Test func `architectures agree with torchvision`() throws {
    let cases: [Case] = try Golden.load("architectures", from: .module)
    #expect(cases.count == 6)
    for example in cases {
      try expectAgreement(example)
    }
  }

  private func expectAgreement(_ example: Case) throws {
    let name = example.name + (example.isTraining ? ", in training" : "")
    let sizes = example.images.shape
    var network = Network.builtIn(example.name, height: sizes[1], width: sizes[2], channels: 3)
    network.attributionLayers = [example.layer]
    let recipes = Dictionary(uniqueKeysWithValues: example.weights.map { ($0.name, $0.recipe) })
    let stored = network.pyTorchTensors(alias: -1)
    #expect(Set(stored.map(\.name)) == Set(recipes.keys), "\(name)")
    let parameters = Parameters(
      try stored.map { tensor in
        let recipe = try #require(recipes[tensor.name], "\(tensor.name)")
        try #require(recipe.shape == tensor.fileSizes, "\(tensor.name)")
        return (tensor.parameterName, tensor.toNetworkLayout(recipe.tensor))
      }
    ).requiringGradients(for: network.trainableParameterNames)

    let outputs = network(
      example.images.tensor, parameters, training: example.isTraining ? TrainingMode(seed: 1) : nil)
    #expect(relativeError(outputs.logits, example.logits) < Self.tolerance, "logits of \(name)")
    for (method, expected) in [(HiResCAM() as any ClassActivationMap, example.hirescam), (GradCAM(), example.gradcam)] {
      let map = method.maps(of: outputs, classes: example.labels, isDifferentiable: false)[0]
      #expect(relativeError(map, expected) < Self.tolerance, "\(type(of: method)) of \(name)")
    }
    let objective = Objective(
      classification: SigmoidMeanSquaredError(),
      terms: [.init(MapFunctionLoss(PaperLoss(), method: HiResCAM()), weight: 1)])
    let loss = objective(TrainingBatch(outputs, classes: example.labels) { _ in example.outside.tensor })
    #expect(abs(Double(loss.scalar) - example.loss) < Self.tolerance * example.loss, "\(name)")

    let expected = Dictionary(uniqueKeysWithValues: example.gradients.map { ($0.name, $0) })
    let trainable = stored.filter { expected[$0.name] != nil }
    #expect(trainable.count == expected.count && trainable.count == network.trainableParameterNames.count)
    let gradients = gradient(of: loss, wrt: trainable.map { parameters[$0.parameterName] }, isDifferentiable: false)
    let largest = example.gradients.flatMap(\.values).map(abs).max() ?? 0
    var errors: [(tensor: String, error: Double)] = []
    for (tensor, slope) in zip(trainable, gradients) {
      let golden = try #require(expected[tensor.name])
      let values = tensor.toFileLayout(slope).array
      // The golden file includes the largest element. If it is far below that of all weights, sums cancel, and the
      // rounding errors of Winograd's algorithm are larger than PyTorch's.
      let magnitude = max(golden.values.map(abs).max() ?? 0, 0.05 * largest)
      let norm = values.reduce(0.0) { $0 + Double($1) * Double($1) }.squareRoot()
      let differences = zip(golden.indices, golden.values).map { abs(Double(values[$0]) - $1) / magnitude }
      errors.append((tensor.name, max(differences.max() ?? 0, abs(norm - golden.norm) / max(golden.norm, magnitude))))
    }
    let worst = errors.sorted { $0.error > $1.error }.prefix(4).map { "\($0.tensor) \($0.error)" }
    #expect(errors.allSatisfy { $0.error < Self.tolerance }, "gradients of \(name): \(worst)")
  }
}
