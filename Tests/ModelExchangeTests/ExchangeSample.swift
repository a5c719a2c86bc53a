import Attribution
import Autodiff
import Foundation
import Kernels
import Networks
import TestKit
import Testing

/// A network with weights, and its exported files in a temporary directory that is removed when the test ends.
final class ExchangeSample {
  let network: Network
  let parameters: Parameters
  let directory = FileManager.default.temporaryDirectory.appending(path: "exchange-\(UUID().uuidString)")

  /// - Parameter network: initialized with weights and biases that are large enough for every layer to have an effect.
  init(_ network: Network) throws {
    self.network = network
    parameters = Parameters(
      network.parameterDeclarations.enumerated().map { index, declaration in
        let fanIn = declaration.shape.sizes.dropLast().reduce(1, *)
        let scale = declaration.shape.rank == 1 ? 0.25 : (6 / Double(fanIn)).squareRoot()
        // Variances are positive, and scales near 1.
        let isAboutOne = declaration.name.hasSuffix("/variance") || declaration.name.hasSuffix("/scale")
        let recipe = TensorRecipe(declaration.shape.sizes, seed: index, scale: scale, shift: isAboutOne ? 1 : 0)
        return (declaration.name, recipe.tensor)
      })
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
  }

  deinit {
    try? FileManager.default.removeItem(at: directory)
  }

  var classes: [String] { (0..<network.classCount).map { "Klasse \"\($0)\", größer" } }

  func file(_ name: String) -> URL {
    directory.appending(path: name)
  }

  /// Writes `model.onnx`, `model.safetensors`, and `expected.safetensors` with the outputs that heatsweep computes.
  func export(images count: Int) throws {
    try PlainONNXFile(
      network, parameters, classNames: classes, metadata: ["trial": "a-b-00"], explainedClass: 1
    ).write(to: file("model.onnx"))
    try parameters.pyTorchSafetensors(of: network, metadata: ["trial": "a-b-00"]).write(
      to: file("model.safetensors"))
    let shape = [count, network.imageHeight, network.imageWidth, network.imageChannels]
    let images = TensorRecipe(shape, seed: 99, scale: 1).tensor
    let outputs = network(images, parameters)
    let maps = HiResCAM().maps(of: outputs, classes: Array(repeating: 1, count: count), isDifferentiable: false)[0]
    try Safetensors(tensors: [
      ("images", images), ("logits", outputs.logits), ("activations", outputs.attributionActivations[0]),
      ("maps", maps.reshaped([count, maps.shape.count / count])),
    ]).write(to: file("expected.safetensors"))
  }
}
