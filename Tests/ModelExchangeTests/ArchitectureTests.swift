import Attribution
import Autodiff
import Foundation
import Kernels
import ModelExchange
import Networks
import TestKit
import Testing

private let python = Python.withModules("onnxscript", "safetensors", "timm", "torch", "torchvision")

/// Architectures of timm and torchvision, exported by PyTorch with the default call.
@Suite(.integration(if: python != nil, "requires Python with onnxscript, safetensors, timm, torch and torchvision"))
struct ArchitectureTests {
  /// Exports architectures and calls `body` with the files of each.
  private func export(_ exporter: String, _ names: [String], _ body: (String, URL, Safetensors) throws -> Void) throws {
    let directory = FileManager.default.temporaryDirectory.appending(path: "architectures-\(UUID().uuidString)")
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
    defer { try? FileManager.default.removeItem(at: directory) }
    let script = try #require(Bundle.module.url(forResource: "Python/architectures", withExtension: "py"))
    let outcome = try #require(python).run([script.path, directory.path, exporter] + names)
    try #require(outcome.status == 0, "\(outcome.errors.suffix(2000))")
    let names: [String] = try names.isEmpty ? outcome.decoded() : names
    for name in names {
      let file = directory.appending(path: name)
      try body(
        name, file.appendingPathExtension("onnx"), Safetensors(contentsOf: file.appendingPathExtension("safetensors")))
    }
  }

  /// Imports a file, compares the logits, and trains a step with a heatmap loss.
  private func check(_ name: String, _ file: URL, _ data: Safetensors) throws {
    let images = try #require(data["images"]).permuted([0, 2, 3, 1])
    let read = try ImportedNetwork(onnx: ImportedNetwork.contents(of: file), name: name)
    let network = read.network
    let parameters = network.initialParameters(seed: 1, pretrained: PretrainedWeights(read.weights))
    let expected = try #require(data["logits"])
    let error = relativeError(network(images, parameters).logits.array, expected.array.map(Double.init))
    #expect(error < 1e-4, "\(name): the logits are off by \(error)")

    let names = network.trainableParameterNames
    let tracked = parameters.requiringGradients(for: names)
    let objective = Objective(
      classification: CrossEntropy(),
      terms: [.init(MapFunctionLoss(EnergyLoss(), method: HiResCAM()), weight: 1)])
    let outputs = network(images, tracked, training: TrainingMode(seed: 1))
    let batch = TrainingBatch(outputs, classes: [0, 2]) {
      Tensor(repeating: 0.5, [2, $0.rows.cellCount, $0.columns.cellCount])
    }
    let loss = objective(batch)
    let gradients = gradient(of: loss, wrt: names.map { tracked[$0] }, isDifferentiable: false)
    #expect(loss.buffer.isFinite && gradients.allSatisfy(\.buffer.isFinite), "\(name): the gradients are not finite")
    #expect(gradients.contains { $0.array.contains { $0 != 0 } }, "\(name): all gradients are zero")

    let other = try network.replacingClassifier(classCount: 7)
    #expect(other.classCount == 7 && !other.headParameterNames.isEmpty, "\(name): the classifier is not replaced")
  }

  /// Those that differ most from each other. `ONNXConformanceTests` covers the operators.
  private static let typicalArchitectures = [
    "convnextv2_atto", "mobilenet_v3_small", "swin_tiny_patch4_window7_224",
  ]

  /// `HEATSWEEP_TEST_ARCHITECTURES="convnext_tiny resnet50"` tests others of timm, which takes longer.
  @Test func `architectures exported by PyTorch are imported and trained`() throws {
    let names = ProcessInfo.processInfo.environment["HEATSWEEP_TEST_ARCHITECTURES"]?.split(separator: " ") ?? []
    if names.isEmpty { try export("torchscript", isThorough ? [] : Self.typicalArchitectures, check) }
    for name in names {
      try export("torchscript", [String(name)], check)
    }
  }

  /// Its weights are in a second file.
  @Test func `files of PyTorch's newer exporter are imported and trained`() throws {
    try export("dynamo", ["resnet18"] + (isThorough ? ["vit_tiny_patch16_224"] : [])) { name, file, data in
      try check(name, file, data)
      let network = try ImportedNetwork(onnx: ImportedNetwork.contents(of: file), name: name).network
      // Layers have the names of PyTorch's modules.
      let layer = name == "resnet18" ? "layer4" : "blocks.1"
      #expect(network.mapSize(ofLayer: layer) != nil, "\(name): \(network.layers.map(\.name))")
    }
  }

  @Test func `architectures of heatsweep read timm's weights and have its features`() throws {
    let architectures = [
      "resnet18": ("resnet18", "layer4.1.relu"), "densenet121": ("densenet121", "relu5"),
      "mobilenetv2_100": ("mobilenet_v2", "features.18.1.act"),
      "efficientnet_b0": ("efficientnet_b0", "features.8.1.act"),
      "efficientnet_lite0": ("efficientnet_lite0", "bn2.act"),
      "vit_small_patch14_dinov2": ("dinov2_small", "patches"),
    ]
    try export("weights", architectures.keys.sorted()) { name, _, data in
      let images = try #require(data["images"]).permuted([0, 2, 3, 1])
      let (architecture, layer) = try #require(architectures[name])
      let network = try #require(Architecture(named: architecture)).network(
        imageHeight: images.shape[1], imageWidth: images.shape[2], imageChannels: 3, classCount: 2)
      let weights = try PretrainedWeights(of: network, data: data.encoded(), name: name)
      let parameters = network.initialParameters(seed: 1, pretrained: weights)
      let features = network(images, parameters, layers: [layer]).activations(of: layer)
      let expected = try #require(data["features"]).permuted([0, 2, 3, 1])
      let error = relativeError(features.array, expected.array.map(Double.init))
      #expect(error < 1e-4, "\(name): the features are off by \(error)")
    }
  }
}
