import Attribution
import Autodiff
import Foundation
import Kernels
import ModelExchange
import Networks
import TestKit
import Testing

/// Small exported networks with attention or layer normalization, compared with PyTorch and the Python package
/// `grad-cam` in Float64.
@Suite struct TransformerTests {
  struct Case: Decodable, Sendable, CustomTestStringConvertible {
    let name: String
    let layer: String
    let images: TensorRecipe
    let classes: [Int]
    let logits: GoldenTensor

    /// By method.
    let maps: [String: GoldenTensor]

    let loss: Double

    /// The norm of the gradient with respect to each parameter, by its name in PyTorch.
    let gradientNorms: [String: Double]

    var testDescription: String { name }

    func model() throws -> (Network, Parameters) {
      let file = try ImportedNetwork(onnx: Data(contentsOf: goldenFile("\(name).onnx", in: .module)), name: name)
      var network = file.network
      network.attributionLayers = [layer]
      return (network, network.initialParameters(seed: 1, pretrained: PretrainedWeights(file.weights)))
    }
  }

  static let cases: [Case] = (try? Golden.load("transformers", from: .module)) ?? []

  @Test func `all networks are tested`() {
    #expect(Self.cases.map(\.name) == ["vit", "swin", "convnext"])
  }

  @Test(arguments: cases) func `logits and maps equal those of PyTorch and grad-cam`(example: Case) throws {
    let (network, parameters) = try example.model()
    #expect(relativeError(network(example.images.tensor, parameters).logits, example.logits) < 1e-4)
    let methods: [String: any AttributionMethod] = ["hirescam": HiResCAM(), "gradcam": GradCAM()]
    for (name, expected) in example.maps {
      let method = try #require(methods[name])
      let map = method.map(of: Explainer(network, parameters), example.images.tensor, classes: example.classes)
      #expect(relativeError(map, expected) < 1e-4, "\(name)")
    }
  }

  @Test(arguments: cases) func `cells of exported networks divide the image evenly`(example: Case) throws {
    let network = try example.model().0
    let axis = try #require(network.mapGeometry(ofLayer: example.layer)).columns
    #expect(axis.stride * Double(axis.cellCount) == Double(network.imageWidth) && axis.firstCenter == axis.stride / 2)
    #expect(axis.receptiveField.isFinite == (example.name == "convnext"))
  }

  @Test func `merged patches remain an image`() throws {
    let swin = try #require(Self.cases.first { $0.name == "swin" }).model().0
    let size = try #require(swin.mapSize(ofLayer: "layers.1"))
    #expect(size == (4, 4))
  }

  /// The loss contains gradients, so its own gradients are of second order.
  @Test(arguments: cases) func `gradients of a heatmap loss equal PyTorch's`(example: Case) throws {
    let (network, parameters) = try example.model()
    let names = network.trainableParameterNames
    let tracked = parameters.requiringGradients(for: names)
    let objective = Objective(
      classification: CrossEntropy(),
      terms: [.init(MapFunctionLoss(EnergyLoss(), method: HiResCAM()), weight: 1)])
    let batch = TrainingBatch(network(example.images.tensor, tracked), classes: example.classes) { geometry in
      let rows = geometry.rows.cellCount
      let columns = geometry.columns.cellCount
      // The left half is outside the mask.
      let cells = (0..<2 * rows * columns).map { $0 % columns < columns / 2 ? 1 : 0 as Float }
      return Tensor([2, rows, columns], cells)
    }
    let loss = objective(batch)
    #expect(abs(Double(loss.scalar) - example.loss) < 1e-4 * example.loss)
    let gradients = gradient(of: loss, wrt: names.map { tracked[$0] }, isDifferentiable: false)
    let norms = Dictionary(
      uniqueKeysWithValues: zip(names, gradients).map { name, gradient in
        (name, gradient.array.reduce(0) { $0 + Double($1) * Double($1) }.squareRoot())
      })
    var compared = 0
    let largest = example.gradientNorms.values.max() ?? 1
    for tensor in network.pyTorchTensors() {
      // The exporter merged some parameters, such as tables of relative positions, into others.
      guard let norm = norms[tensor.parameterName], let expected = example.gradientNorms[tensor.name] else { continue }
      compared += 1
      #expect(abs(norm - expected) < 1e-3 * expected + 1e-5 * largest, "\(tensor.name): \(norm), expected \(expected)")
    }
    #expect(
      Double(compared) > 0.8 * Double(example.gradientNorms.count), "\(compared) of \(example.gradientNorms.count)")
  }
}
