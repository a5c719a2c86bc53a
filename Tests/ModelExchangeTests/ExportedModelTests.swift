import Foundation
import Networks
import TestKit
import Testing

private let python = Python.withModules("numpy", "onnx", "onnxruntime", "safetensors", "torch")

/// Compares exported models in onnxruntime and PyTorch with heatsweep.
@Suite(.integration(if: python != nil, "requires Python with numpy, onnx, onnxruntime, safetensors and torch"))
struct ExportedModelTests {
  struct Report: Decodable {
    struct Model: Decodable {
      let ir: Int
      let opset: Bool
      let producer: String
      let metadata: [String: String]
      let batch: String
      let weights: [String]
    }

    /// The errors of each output, relative to its largest magnitude.
    let onnxruntime: [String: Double]

    let pytorch: [String: Double]
    let model: Model
  }

  /// Sequential networks, which the documented loader supports: of the study's size, and small ones with odd and even
  /// sizes and other numbers of channels and classes.
  static let sequentialNetworks: [Network] = [
    .compact, ofLastConvolution(.builtIn("compact", height: 33, width: 50, channels: 3, classCount: 2)),
    TinyNetwork.sequential([[4, 6], [8], [5, 16]], [21, 30, 3], 9, 7), TinyNetwork.sequential([[3]], [5, 4, 3], 9, 3),
    ofLastConvolution(.builtIn("vgg16", height: 35, width: 64, classCount: 5)),
  ]

  /// Selects the last convolution as the attribution layer, even if its output is small.
  private static func ofLastConvolution(_ network: Network) -> Network {
    var network = network
    network.attributionLayers = Array(network.availableAttributionLayers.suffix(1))
    return network
  }

  static let otherNetworks: [Network] = [
    .builtIn("resnet18", height: 160, width: 160, classCount: 3),
    .builtIn("densenet121", height: 160, width: 192, classCount: 3),
    .builtIn("efficientnet_b0", height: 160, width: 192), .builtIn("efficientnet_lite0", height: 161, width: 192),
    .builtIn("mobilenet_v2", height: 64, width: 64),
  ]

  /// All models in one Python process, since starting Python takes longer than the computation.
  private func reports(of samples: [ExchangeSample]) throws -> [Report] {
    for sample in samples {
      try sample.export(images: 3)
    }
    let loader = samples[0].file("loader.py")
    try Data(DocumentedLoader.code().utf8).write(to: loader)
    let script = try #require(Bundle.module.url(forResource: "Python/compare", withExtension: "py"))
    let outcome = try #require(python).run([script.path, loader.path] + samples.map(\.directory.path))
    try #require(outcome.status == 0, "\(outcome.errors)")
    return try outcome.decoded()
  }

  @Test func `exported models give the same results in onnxruntime and PyTorch`() throws {
    let samples = try (Self.sequentialNetworks + Self.otherNetworks).map(ExchangeSample.init)
    let reports = try reports(of: samples)
    try #require(reports.count == samples.count)
    for (index, (sample, report)) in zip(samples, reports).enumerated() {
      let isSequential = index < Self.sequentialNetworks.count
      for differences in [report.onnxruntime] + (isSequential ? [report.pytorch] : []) {
        #expect(Set(differences.keys) == ["logits", "activations"])
        for (output, difference) in differences {
          #expect(difference < 1e-4, "\(output) of \(sample.network.name)")
        }
      }
      #expect(report.model.ir == 8 && report.model.opset && report.model.producer == "heatsweep")
      #expect(report.model.batch == "N")
      let metadata = report.model.metadata
      #expect(metadata["preprocessing"] == "pixels / 127.5 - 1")
      #expect(metadata["attribution_layer"] == sample.network.attributionLayers[0])
      #expect(metadata["trial"] == "a-b-00")
      let names = try JSONDecoder().decode([String].self, from: Data((metadata["classes"] ?? "").utf8))
      #expect(names == sample.classes)
      let stored = try Safetensors(contentsOf: sample.file("model.safetensors"))
      #expect(report.model.weights == stored.tensors.map(\.name).sorted())
    }
  }
}
