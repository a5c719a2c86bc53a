import Attribution
import Autodiff
import Foundation
import Kernels
import Networks
import TestKit
import Testing

/// Compares every method with the Python packages `grad-cam` and `captum`.
@Suite(.onAllDevices) struct MethodTests {
  struct Case: Decodable {
    struct Settings: Decodable {
      let window: Int?
      let stride: Int?
      let steps: Int?
    }

    let network: TinyNetwork
    let method: String
    let package: String
    let classes: [Int]
    let layer: String
    let baseline: Float
    let settings: Settings
    let maps: GoldenTensor

    var name: String { "\(method) at \(layer), \(settings), by \(package)" }

    var explainer: Explainer { Explainer(network.network, network.weights, layer: layer) }

    func attributionMethod() throws -> any AttributionMethod {
      switch method {
      case "integrated_gradients":
        var method = IntegratedGradients()
        method.baseline = baseline
        method.steps = try #require(settings.steps)
        return method
      case "occlusion":
        var method = Occlusion()
        method.window = try #require(settings.window)
        method.baseline = baseline
        method.stride = settings.stride ?? method.window
        return method
      case "gradcam++": return GradCAMPlusPlus()
      default: return try #require(attributionMethods.first { $0.name == method }).init()
      }
    }
  }

  private func cases() throws -> [Case] {
    try Golden.load("methods", from: .module)
  }

  @Test func `maps agree with the Python packages`() throws {
    let cases = try cases()
    let others: Set = ["gradient_times_input", "integrated_gradients", "occlusion"]
    #expect(Set(cases.map(\.method)) == others.union(["hirescam", "gradcam", "gradcam++", "input_gradient"]))
    for example in cases {
      let maps = try example.attributionMethod().map(
        of: example.explainer, example.network.batch, classes: example.classes)
      #expect(relativeError(maps, example.maps) < 1e-5, "\(example.name)")
      #expect(!maps.requiresGradient, "\(example.name)")
      #expect(Set(example.maps.values).count > 10, "\(example.name)")
    }
  }

  @Test func `map of a sample does not depend on its batch`() throws {
    for example in try cases() {
      let batch = example.network.batch
      let pixels = batch.shape.count / 2
      let cells = example.maps.values.count / 2
      for sample in 0..<2 {
        let image = Tensor(
          Shape([1] + batch.shape.sizes.dropFirst()), Array(batch.array[sample * pixels..<(sample + 1) * pixels]))
        let map = try example.attributionMethod().map(of: example.explainer, image, classes: [example.classes[sample]])
        let expected = Array(example.maps.values[sample * cells..<(sample + 1) * cells])
        #expect(relativeError(map.array, expected) < 1e-4, "sample \(sample), \(example.name)")
      }
    }
  }

  @Test func `integrated gradients add up to the difference of the logits`() throws {
    let example = try #require(try cases().first { $0.method == "integrated_gradients" })
    let explainer = example.explainer
    let images = example.network.batch
    var method = IntegratedGradients()
    method.steps = 400
    let map = method.map(of: explainer, images, classes: example.classes)
    let baseline = Tensor(repeating: -1, images.shape)
    let scores = explainer.classLogits(images, classes: example.classes)
    let difference = zip(scores, explainer.classLogits(baseline, classes: example.classes)).map { Double($0 - $1) }
    #expect(relativeError(map.sum(axes: [1, 2]).array, difference) < 1e-2)
    #expect(difference.allSatisfy { abs($0) > 0.1 })
  }

  @Test(arguments: [18, 100]) func `occlusion with a window larger than the image`(window: Int) throws {
    let example = try #require(try cases().first)
    let explainer = example.explainer
    let images = example.network.batch
    var method = Occlusion()
    method.window = window
    method.stride = window
    method.baseline = 0.5
    let map = method.map(of: explainer, images, classes: example.classes)
    let hidden = Tensor(repeating: 0.5, images.shape)
    let scores = [images, hidden].map { explainer.classLogits($0, classes: [2, 1]) }
    let decreases = zip(scores[0], scores[1]).map { $0 - $1 }
    #expect(map.shape == [2, 14, 18])
    for sample in 0..<2 {
      let own = map.array[252 * sample..<252 * (sample + 1)].map { $0 - decreases[sample] }
      #expect(own.allSatisfy { abs($0) < 1e-5 })
    }
  }

  @Test func `maps of trained weights record no graph`() throws {
    for example in try cases() {
      let weights = example.network.weights
      let tracked = Explainer(
        example.network.network, weights.requiringGradients(for: weights.names), layer: example.layer)
      let map = try example.attributionMethod().map(of: tracked, example.network.batch, classes: example.classes)
      #expect(!map.requiresGradient)
      #expect(relativeError(map, example.maps) < 1e-5, "\(example.name)")
    }
  }

  /// For zero gradients, the paper's formula of Grad-CAM++ is 0/0.
  @Test func `Grad-CAM++ is finite for zero gradients`() {
    let activations = TensorRecipe([2, 3, 4, 5], seed: 1, scale: 0.5, shift: 0.5).tensor
    for scale in [Float(0), 1e-20, -1, 1e6] {
      let map = GradCAMPlusPlus().map(
        activations: activations, gradient: TensorRecipe([2, 3, 4, 5], seed: 2).tensor * scale)
      #expect(map.buffer.isFinite && map.array.allSatisfy { $0 >= 0 })
    }
  }

  @Test func `probabilities are the softmax of the logits`() throws {
    let example = try #require(try cases().first)
    let explainer = example.explainer
    let logits = explainer.outputs(example.network.batch).logits.array.map { exp(Double($0)) }
    let found = (0..<4).map { explainer.probabilities(example.network.batch, of: $0) }
    for sample in 0..<2 {
      let own = logits[4 * sample..<4 * sample + 4]
      for target in 0..<4 {
        #expect(abs(found[target][sample] - logits[4 * sample + target] / own.reduce(0, +)) < 1e-6)
      }
    }
  }
}
