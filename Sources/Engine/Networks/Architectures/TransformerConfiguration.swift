import Foundation

/// The sizes and options of a vision transformer, as the file `config.json` of the library transformers states them.
package struct TransformerConfiguration: Codable, Hashable, Sendable {
  /// The architecture, by its `model_type`.
  package enum Kind: String, Codable, Sendable, CaseIterable {
    /// `Dinov2Model`, which scales the output of each attention and MLP by learned factors.
    case dinov2

    /// `Dinov2WithRegistersModel`, which has further tokens that belong to no patch.
    case dinov2WithRegisters = "dinov2_with_registers"

    /// `ViTModel`.
    case vit
  }

  package static let fileName = "config.json"

  /// The configuration of `facebook/dinov2-small`.
  static let dinov2Small = TransformerConfiguration(
    kind: .dinov2, width: 384, depth: 12, headCount: 6, mlpWidth: 1536, patchSize: 14, imageSize: 518, epsilon: 1e-6,
    hasQKVBias: true, activation: .gelu)

  package let kind: Kind

  /// The number of channels of a token.
  let width: Int

  /// The number of blocks.
  let depth: Int

  let headCount: Int
  let mlpWidth: Int

  /// The side of a patch, and the side of the images for which the position embedding was learned, in pixels.
  let patchSize: Int
  let imageSize: Int

  /// The constant that layer normalization adds to the variance.
  let epsilon: Float

  let hasQKVBias: Bool
  let activation: Activation.Function

  /// `nil` for the kinds without registers, so that their trials keep their identities.
  var registerCount: Int?

  /// Whether a network can be built. The sizes may come from an untrusted file.
  var hasValidSizes: Bool {
    [width, headCount, mlpWidth, patchSize, imageSize].allSatisfy((1...32_768).contains) && (1...128).contains(depth)
      && patchSize <= imageSize && width.isMultiple(of: headCount) && (0...1).contains(epsilon)
      && (0...1024).contains(registerCount ?? 0)
  }
}

extension TransformerConfiguration {
  /// The fields of `config.json`. Those that are missing have the defaults of the library.
  private struct File: Decodable {
    let modelType: String?
    let hiddenSize: Int?
    let numHiddenLayers: Int?
    let numAttentionHeads: Int?
    let intermediateSize: Int?
    let mlpRatio: Double?
    let patchSize: Int?
    let imageSize: Int?
    let numChannels: Int?
    let layerNormEps: Float?
    let qkvBias: Bool?
    let hiddenAct: String?
    let useSwigluFfn: Bool?
    let numRegisterTokens: Int?
  }

  private static let activations: [String: Activation.Function] = [
    "gelu": .gelu, "gelu_new": .tanhGelu, "gelu_pytorch_tanh": .tanhGelu, "relu": .relu, "silu": .silu,
  ]

  /// Reads a file `config.json`. Its rates of dropout are ignored, since they do not change what a network computes.
  /// - Parameter name: the model's name on the Hugging Face Hub or its folder, for errors.
  /// - Throws: `NetworkError`, which names the export to ONNX if the architecture or an option is not supported.
  package init(contentsOf url: URL, name: String) throws {
    func unsupported(_ problem: String, source: String = "MODULE:FUNCTION") -> NetworkError {
      NetworkError(
        """
        \(name): \(problem); run `heatsweep-export-model \(source) FILE.onnx`, and set `model: {onnx: FILE.onnx}`
        """)
    }

    let kinds = Kind.allCases.map { "`\($0.rawValue)`" }.joined(separator: ", ")
    guard let data = try? Data(contentsOf: url) else { throw unsupported("there is no file \(Self.fileName)") }
    let decoder = JSONDecoder()
    decoder.keyDecodingStrategy = .convertFromSnakeCase
    guard let file = try? decoder.decode(File.self, from: data) else {
      throw unsupported("\(Self.fileName) is damaged, or describes another architecture than \(kinds)")
    }
    guard let type = file.modelType else {
      throw unsupported("this is no model of the library transformers", source: "hf_hub:OWNER/NAME")
    }
    guard let kind = Kind(rawValue: type) else {
      throw unsupported("`model_type` is `\(type.prefix(40))`, and only \(kinds) are built in")
    }
    guard let activation = Self.activations[file.hiddenAct ?? "gelu"] else {
      throw unsupported("`hidden_act: \(file.hiddenAct?.prefix(40) ?? "")` is not supported")
    }
    guard file.useSwigluFfn != true else { throw unsupported("`use_swiglu_ffn` is not supported") }
    guard file.numChannels ?? 3 == 3 else { throw unsupported("`num_channels` must be 3") }
    let width = file.hiddenSize ?? 768
    let widthByRatio = Int(exactly: (Double(width) * (file.mlpRatio ?? 4)).rounded(.down)) ?? 0
    self.init(
      kind: kind, width: width, depth: file.numHiddenLayers ?? 12, headCount: file.numAttentionHeads ?? 12,
      mlpWidth: kind == .vit ? file.intermediateSize ?? 3072 : widthByRatio,
      patchSize: file.patchSize ?? (kind == .dinov2 ? 14 : 16), imageSize: file.imageSize ?? 224,
      epsilon: file.layerNormEps ?? (kind == .vit ? 1e-12 : 1e-6), hasQKVBias: file.qkvBias ?? true,
      activation: activation, registerCount: kind == .dinov2WithRegisters ? file.numRegisterTokens ?? 4 : nil)
    guard hasValidSizes else { throw NetworkError("\(name): the sizes in \(Self.fileName) are invalid") }
  }
}
