import Attribution
import Autodiff
import Foundation
import Kernels
import Networks
import TestKit
import Testing

/// The expected values are from `scripts/golden/additive_head.py`.
@Suite struct AdditiveHeadTests {
  private struct Case: Decodable {
    let features: TensorRecipe
    let labels: [Int]
    let outside: TensorRecipe
    let cells: GoldenTensor
    let logits: GoldenTensor
    let loss: Double
    let parameters: [Parameter]
  }

  private struct Parameter: Decodable {
    let name: String
    let recipe: TensorRecipe
    let gradient: GoldenTensor?
  }

  /// Its feature map is the image itself.
  private static func network(classCount: Int) throws -> Network {
    var network = Network(name: "identity", inputShape: [5, 5, 6])
    try network.add("features", Activation(.clip(-100, 100)))
    try network.add("flatten", Reshaping([150]))
    try network.add("classifier", Dense(classCount))
    return try network.withAdditiveHead(standardizes: true)
  }

  @Test func `head and contrastive loss equal those of PyTorch`() throws {
    let example = try #require(try Golden<Case>.load("additive_head", from: .module).first)
    let network = try Self.network(classCount: 2)
    let trained = example.parameters.filter { $0.gradient != nil }
    #expect(network.headParameterNames == trained.map(\.name))
    let parameters = Parameters(example.parameters.map { ($0.name, $0.recipe.tensor) })
      .requiringGradients(for: network.headParameterNames)
    let outputs = network(example.features.tensor, parameters)
    #expect(relativeError(outputs.attributionActivations[0], example.cells) < 1e-5)
    #expect(relativeError(outputs.logits, example.logits) < 1e-5)
    let objective = Objective(
      classification: CrossEntropy(),
      heatmap: .init(ActivationMapLoss(loss: ContrastiveLoss(), method: HiResCAM()), weight: 5))
    let loss = objective(TrainingBatch(outputs, classes: example.labels) { _ in example.outside.tensor })
    #expect(abs(Double(loss.scalar) - example.loss) < 1e-4 * example.loss)
    let gradients = gradient(of: loss, wrt: trained.map { parameters[$0.name] }, isDifferentiable: false)
    for (found, parameter) in zip(gradients, trained) {
      #expect(relativeError(found, try #require(parameter.gradient)) < 1e-3, "\(parameter.name)")
    }
  }

  @Test(arguments: [2, 1000]) func `heatmap and bias sum to the logit`(classCount: Int) throws {
    let network = try Self.network(classCount: classCount)
    let parameters = network.initialParameters(seed: 1)
    let outputs = network(TensorRecipe([1, 5, 5, 6], seed: 1).tensor, parameters)
    let last = classCount - 1
    let map = HiResCAM().maps(of: outputs, classes: [last], isDifferentiable: false)[0]
    #expect(abs(map.sum().scalar + parameters["class_bias/bias"].array[last] - outputs.logits.array[last]) < 1e-5)
  }
}
