import Foundation
import Kernels
import ModelExchange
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

  private static let stridedWindow = Window(
    rows: Window.Axis(3, stride: 2, paddingBefore: 1), columns: Window.Axis(2, stride: 3, dilation: 2, paddingAfter: 1))

  /// Layers that take one image of 8 x 9 x 4.
  private static var operations: [any LayerOperation] {
    let functions: [Activation.Function] = [
      .relu, .clip(-0.5, 1), .sigmoid, .silu, .hardSwish, .hardSigmoid(alpha: 0.4, beta: 0.5), .gelu, .tanhGelu, .tanh,
      .leakyRelu(0.1), .elu(alpha: 1.5, scale: 1.1), .softplus, .mish, .softsign, .absolute, .negative, .exponential,
      .erf, .power(3),
    ]
    let constant = ConstantParameter(shape: [1, 9, 4])
    let others: [any LayerOperation] = [
      Convolution(filters: 6, window: stridedWindow, groups: 2, hasBias: true), MaxPool(stridedWindow),
      AveragePool(stridedWindow), AveragePool(stridedWindow, countsPadding: false), AveragePool.global, Dense(5),
      BatchNormalization(), GroupNormalization(groups: 2), LayerNormalization(epsilon: 1e-3), Softmax(),
      ParametricRelu(ConstantParameter(shape: [1, 1, 4])), Padding(before: [1, 0, 0], after: [2, 1, 0], value: 1),
      Interpolation(rows: 5, columns: 12, .cubic), Arithmetic(.subtract, constant: constant, isConstantFirst: true),
      Rearrangement(StridedView(offset: 4, sizes: [3, 2, 4], strides: [36, 0, 1]), shape: [3, 2, 4]),
    ]
    return others + functions.map(Activation.init) + Reduction.Function.allCases.map { Reduction($0, axes: [1]) }
  }

  /// Returns a network whose target layer is followed by some layers and a classifier.
  private static func network(_ name: String, adding layers: (inout Network) throws -> Void) throws -> Network {
    var network = Network(name: name, inputShape: [8, 9, 3])
    try network.add("target", Convolution(filters: 4, window: Window(1), hasBias: true))
    try layers(&network)
    try network.add("flatten", Reshaping([network.layers[network.layers.count - 1].shape.count]))
    try network.add("classifier", Dense(3))
    network.attributionLayers = ["target"]
    return network
  }

  @Test func `heatmaps in onnxruntime follow the gradient through every kind of layer`() throws {
    var networks = try Self.operations.map { operation in
      try Self.network(operation.summary) { try $0.add("tested", operation) }
    }
    let pairs: [any LayerOperation] = Arithmetic.Function.allCases.map { Arithmetic($0) } + [Concatenation(axis: 1)]
    networks += try pairs.map { operation in
      try Self.network("\(operation.summary) of two") { network in
        try network.add("means", Reduction(.mean, axes: [1]))
        try network.add("tested", operation, [0, network.add("positive", Activation(.exponential))])
      }
    }
    let roots = try Self.network("roots of small numbers, as in GeM pooling") { network in
      try network.add("positive", Activation(.clip(1e-6, 100)))
      try network.add("roots", Activation(.power(1 / 3)))
    }
    var samples = try (networks + [roots]).map(ExchangeSample.init)
    for name in ["vit", "swin"] {
      let file = try #require(Bundle.module.url(forResource: "Golden/\(name)", withExtension: "onnx"))
      var network = try ImportedNetwork(onnx: Data(contentsOf: file), name: name).network
      network.attributionLayers = [
        try #require(network.availableAttributionLayers.first { !network.normalizesOutput(of: $0) })
      ]
      samples += try [network, network.poolingByRegions(regionCount: 2)].map(ExchangeSample.init)
    }
    for (sample, report) in zip(samples, try reports(of: samples)) {
      #expect(try #require(report.onnxruntime["maps"]) < 5e-3, "\(sample.network.name): \(report.onnxruntime)")
    }
  }

  @Test func `exported models give the same results in onnxruntime and PyTorch`() throws {
    let samples = try (Self.sequentialNetworks + Self.otherNetworks).map(ExchangeSample.init)
    let reports = try reports(of: samples)
    try #require(reports.count == samples.count)
    for (index, (sample, report)) in zip(samples, reports).enumerated() {
      let isSequential = index < Self.sequentialNetworks.count
      let ofPyTorch = isSequential ? [report.pytorch["logits"], report.pytorch["activations"]] : []
      for difference in [report.onnxruntime["logits"]] + ofPyTorch {
        #expect(try #require(difference) < 1e-4, "\(sample.network.name)")
      }
      #expect(try #require(report.onnxruntime["maps"]) < 1e-3, "\(sample.network.name): \(report.onnxruntime)")
      #expect(report.model.ir == 8 && report.model.opset && report.model.producer == "heatsweep")
      #expect(report.model.batch == "N")
      let metadata = report.model.metadata
      #expect(metadata["trial"] == "a-b-00")
      let names = try JSONDecoder().decode([String].self, from: Data((metadata["classes"] ?? "").utf8))
      #expect(names == sample.classes)
      let stored = try Safetensors(contentsOf: sample.file("model.safetensors"))
      #expect(report.model.weights == stored.tensors.map(\.name).sorted())
    }
  }
}
