import Autodiff
import Foundation
import Kernels
import Networks
import TestKit
import Testing

/// Transformers from their configurations, and DINOv2 in bfloat16.
@Suite struct TransformerTests {
  /// With 5 x 6 patches.
  private static func network() throws -> Network {
    try #require(Architecture(named: "dinov2_small"))
      .network(imageHeight: 70, imageWidth: 84, imageChannels: 3, classCount: 2)
  }

  private static var images: Tensor { TensorRecipe([3, 70, 84, 3], seed: 1).tensor }

  private static func cells(_ network: Network, _ parameters: Parameters, _ images: Tensor) throws -> [Float] {
    network.output(of: try #require(network.index(ofLayer: "patches")), images, parameters).array
  }

  private static func architecture(in folder: URL) throws -> Architecture {
    let file = folder.appending(path: TransformerConfiguration.fileName)
    let configuration = try TransformerConfiguration(contentsOf: file, name: "owner/model")
    return Architecture(name: "model", summary: "", configuration: configuration, pretrainedWeights: nil)
  }

  private static func architecture(_ json: String) throws -> Architecture {
    let folder = FileManager.default.temporaryDirectory.appending(path: "transformer-\(UUID())")
    try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
    defer { try? FileManager.default.removeItem(at: folder) }
    try Data(json.utf8).write(to: folder.appending(path: TransformerConfiguration.fileName))
    return try architecture(in: folder)
  }

  /// `scripts/golden/hub_models.py` writes the models.
  @Test func `tokens are those of the library transformers`() throws {
    var folders = try ["tiny-dinov2", "tiny-registers", "tiny-vit"].map { try goldenFile($0, in: .module) }
    if let path = ProcessInfo.processInfo.environment["HEATSWEEP_TEST_HUB_MODELS"] {
      folders += try FileManager.default.contentsOfDirectory(at: URL(filePath: path), includingPropertiesForKeys: nil)
    }
    for folder in folders {
      let expected = try Safetensors(contentsOf: folder.appending(path: "expected.safetensors"))
      let images = try #require(expected["images"])
      let network = try Self.architecture(in: folder)
        .network(imageHeight: images.shape[1], imageWidth: images.shape[2], imageChannels: 3, classCount: 2)
      let data = try Data(contentsOf: folder.appending(path: "model.safetensors"))
      let parameters = network.initialParameters(
        seed: 1, pretrained: try PretrainedWeights(of: network, data: data, name: "model"))
      let tokens = network.output(of: try #require(network.index(ofLayer: "layernorm")), images, parameters)
      let error = relativeError(tokens.array, try #require(expected["tokens"]).array.map(Double.init))
      print("\(folder.lastPathComponent): the tokens differ by \(error)")
      #expect(error < 1e-4, "\(folder.lastPathComponent)")
      // The feature map has the last tokens, and so no register.
      let cells = try Self.cells(network, parameters, images.sliced(1..<2, axis: 0))
      #expect(relativeError(cells, tokens.array.suffix(cells.count).map(Double.init)) < 1e-4)
      #expect(network.hasAttentionOverFeatureMap)
    }
  }

  @Test(arguments: [#""num_hidden_layers": 1"#, #""num_hidden_layers": 2, "qkv_bias": false"#])
  func `weights that the configuration lacks are an error`(fields: String) throws {
    let sizes = #""hidden_size": 12, "num_attention_heads": 3, "patch_size": 4, "image_size": 12, "mlp_ratio": 2"#
    let network = try Self.architecture(#"{"model_type": "dinov2", \#(sizes), \#(fields)}"#)
      .network(imageHeight: 12, imageWidth: 12, imageChannels: 3, classCount: 2)
    let data = try Data(contentsOf: goldenFile("tiny-dinov2", in: .module).appending(path: "model.safetensors"))
    let error = #expect(throws: WeightsError.self) { try PretrainedWeights(of: network, data: data, name: "model") }
    #expect(error?.description.contains("has no parameter") == true)
  }

  /// The sizes of RAD-DINO, Phikon and Phikon-v2, and their numbers of parameters in millions.
  @Test(arguments: [
    (#""model_type": "dinov2", "image_size": 518"#, 86.6), (#""model_type": "vit""#, 85.8),
    (
      """
      "model_type": "dinov2", "hidden_size": 1024, "num_hidden_layers": 24, "num_attention_heads": 16, "patch_size": 16
      """,
      303.4
    ),
  ])
  func `medical foundation models have their published sizes`(fields: String, millions: Double) throws {
    let architecture = try Self.architecture("{\(fields)}")
    let side = 2 * architecture.sizeUnit
    let network = try architecture.network(imageHeight: side, imageWidth: side, imageChannels: 1, classCount: 2)
    let count = network.parameterDeclarations.reduce(0) { $0 + $1.shape.count }
    #expect(abs(Double(count) / 1e6 - millions) < 0.1 && network.hasAttentionOverFeatureMap)
    // The largest network would take more than a gigabyte.
    guard isThorough || millions < 100 else { return }
    let images = TensorRecipe([1, side, side, 3], seed: 1).tensor
    #expect(network(images, network.initialParameters(seed: 1)).logits.buffer.isFinite)
  }

  @Test(arguments: [
    (#"{"model_type": "swin"}"#, "`swin`, and only"),
    (#"{"model_type": "dinov2", "use_swiglu_ffn": true}"#, "`use_swiglu_ffn`"),
    (#"{"model_type": "vit", "hidden_act": "quick_gelu"}"#, "`hidden_act: quick_gelu`"),
    (#"{"model_type": "vit", "num_channels": 1}"#, "`num_channels`"),
    (#"{"model_type": "vit", "patch_size": [16, 8]}"#, "damaged"),
    (#"{"architecture": "vit_large_patch16_224"}"#, " hf_hub:"),
  ])
  func `unsupported architecture or option names the export`(json: String, problem: String) {
    let error = #expect(throws: NetworkError.self) { try Self.architecture(json) }
    #expect(["owner/model: ", problem, "heatsweep-export-model"].allSatisfy("\(error?.description ?? "")".contains))
  }

  @Test(arguments: [
    "patch_size\": 0", "num_attention_heads\": 7", "num_hidden_layers\": 1000000", "mlp_ratio\": 1e300",
  ])
  func `invalid sizes are rejected`(field: String) {
    #expect(throws: NetworkError.self) { try Self.architecture("{\"model_type\": \"dinov2\", \"\(field)}") }
  }

  @Test func `features in bfloat16 are near those in Float32`() throws {
    var network = try Self.network()
    let parameters = network.initialParameters(seed: 1)
    let exact = try Self.cells(network, parameters, Self.images)
    network.round(to: .bfloat16)
    let rounded = try Self.cells(network, parameters, Self.images)
    #expect((1e-4..<0.1).contains(relativeError(rounded, exact.map(Double.init))))
  }

  @Test(.enabled(if: BFloat16Product.isFast, "needs a CPU with instructions for bfloat16"))
  func `features in bfloat16 do not depend on the batch`() throws {
    var network = try Self.network()
    let parameters = network.initialParameters(seed: 1)
    network.round(to: .bfloat16)
    let rounded = try Self.cells(network, parameters, Self.images)
    #expect(try Self.cells(network, parameters, Self.images.sliced(2..<3, axis: 0)) == Array(rounded.suffix(30 * 384)))
  }

  @Test(.enabled(if: BFloat16Product.isSupported, "requires AVX-512"), arguments: [false, true])
  func `products of oneDNN equal those of rounded numbers`(isTransposed: Bool) {
    let a = TensorRecipe([3, 17, 33], seed: 1, scale: 1.3).tensor
    let b = TensorRecipe(isTransposed ? [3, 21, 33] : [3, 33, 21], seed: 2, scale: 0.7).tensor
    let found = BFloat16Product.multiply(
      a.buffer, b.buffer, isTransposed: isTransposed, batch: 3, rows: 17, columns: 21, inner: 33)
    let expected = matrixProduct(a.roundedToBFloat16, b.roundedToBFloat16, transposesRight: isTransposed)
    #expect(relativeError(found.array, expected.array.map(Double.init)) < 1e-5)
    #expect(a.roundedToBFloat16.array.allSatisfy { $0.bitPattern & 0xFFFF == 0 })
  }

  @Test(.enabled(if: BFloat16Product.isSupported, "requires AVX-512"))
  func `dense layers of oneDNN equal those of rounded numbers`() {
    let x = TensorRecipe([3 * 17, 33], seed: 1, scale: 1.3).tensor
    let first = TensorRecipe([33, 70], seed: 2, scale: 0.3).tensor
    let bias = TensorRecipe([70], seed: 3, scale: 1).tensor
    let second = TensorRecipe([70, 21], seed: 4, scale: 0.3).tensor
    let hidden = matrixProduct(x.roundedToBFloat16, first.roundedToBFloat16, bias: bias)
    let one = BFloat16Product.dense(x.buffer, batch: 3, rows: 17, layers: [(first.buffer, bias.buffer)])
    #expect(relativeError(one.array, hidden.array.map(Double.init)) < 1e-5)
    let expected = matrixProduct(gelu(hidden).roundedToBFloat16, second.roundedToBFloat16)
    let two = BFloat16Product.dense(
      x.buffer, batch: 3, rows: 17, layers: [(first.buffer, bias.buffer), (second.buffer, nil)])
    // The two implementations of GELU round a few hidden values to neighboring numbers.
    #expect(relativeError(two.array, expected.array.map(Double.init)) < 2e-3)
  }
}
