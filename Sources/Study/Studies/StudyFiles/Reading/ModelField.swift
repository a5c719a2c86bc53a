import DatasetSources
import Documents
import Files
import Foundation
import Images
import ModelExchange
import Models
import Networks

/// The field `model` of a study file.
enum ModelField {
  case builtIn(name: String)
  case onnxFile(path: String, output: String?)

  /// A model that `heatsweep export` has written in its own format.
  case heatsweepFile(path: String)

  case pretrained(PretrainedModel)
  case timm(TimmModel)

  /// A list of layers in the syntax of `Network.sequential`.
  case layers([String])

  /// The maximum number of characters in the definition of a layer, far more than any valid definition needs.
  private static let maxLayerLength = 99

  init(_ field: DocumentField) throws {
    if let path = field.node.text, path.hasSuffix(".\(Pipeline.fileExtension)") {
      self = .heatsweepFile(path: path)
      return
    }
    if let model = field.node.text.flatMap(TimmModel.init(_:)) {
      self = .timm(model)
      return
    }
    guard field.node.fields != nil else {
      if let advice = field.node.text.flatMap(Self.advice(forName:)) { throw field.error(advice) }
      self =
        try field.node.text.flatMap(PretrainedModel.init).map(ModelField.pretrained)
        ?? .builtIn(name: field.choice(among: Architecture.all.map(\.name)))
      return
    }
    let fields = try field.fields(known: ["onnx", "output", "layers"])
    switch (fields["onnx"], fields["layers"]) {
    case (let file?, nil):
      if let advice = file.node.text.flatMap(ImportedNetwork.exportAdvice) { throw file.error(advice) }
      self = .onnxFile(
        path: try file.nonEmptyText(expected: "the path of an ONNX file"),
        output: try fields["output"]?.nonEmptyText(expected: "the name of an output"))
    case (nil, let layers?):
      try fields["output"]?.reject("it needs `onnx`")
      let texts = try layers.items(expected: "layers").map { item in
        try item.text(expected: Network.layerSyntax) { !$0.isEmpty && $0.count <= Self.maxLayerLength }
      }
      self = .layers(texts)
    default: throw field.error(expected: "a model's name, `onnx` or `layers`")
    }
  }

  /// Returns advice on what to write instead if `model` names a model file; otherwise `nil`.
  private static func advice(forName name: String) -> String? {
    if name.hasSuffix(".onnx") { return "write `{onnx: \(DocumentField.truncated(name))}` for a model in a file" }
    return ImportedNetwork.exportAdvice(for: name)
  }

  /// Returns the model, and the weights that its file contains.
  /// - Parameter directory: the base of relative paths.
  func model(for format: ImageFormat, directory: URL) throws -> (kind: ModelKind, weights: WeightsFile?) {
    switch self {
    case .builtIn(let name): return (.named(name), nil)
    case .pretrained(let model):
      if let architecture = model.builtInArchitecture { return (.named(architecture.name), nil) }
      let (name, configuration) = try model.transformer(relativeTo: directory)
      return (.transformer(name: name, configuration), nil)
    case .timm(let model): return try Self.model(at: model.file, output: nil, for: format)
    case .layers(let layers): return (.described(Network.Description(try Self.network(of: layers, for: format))), nil)
    case .onnxFile(let path, let output):
      let url = URL(fileURLWithPath: path, relativeTo: directory).standardizedFileURL
      return try Self.model(at: url, output: output, for: format)
    case .heatsweepFile(let path):
      let url = URL(fileURLWithPath: path, relativeTo: directory).standardizedFileURL
      let data = try Safetensors.contents(of: url)
      var weights = try WeightsFile(path: url.path, contents: data)
      weights.includesHead = true
      return (try Self.kind(of: weights.exportedModel(in: data).network, at: url, for: format), weights)
    }
  }

  private static func network(of layers: [String], for format: ImageFormat) throws -> Network {
    let result = try Network.sequential(
      "layers", inputShape: [format.height, format.width, format.channels], layers: layers)
    // `ModelKind` drops the units of grades without images.
    guard [format.classes.count, format.scale?.count].contains(result.classCount) else {
      throw NetworkError(
        "the last layer has \(result.classCount) units for \(format.classes.count) classes; use one unit per class")
    }
    return result
  }

  private static func model(at url: URL, output: String?, for format: ImageFormat) throws -> (ModelKind, WeightsFile?) {
    let data = try ImportedNetwork.contents(of: url)
    let imported = try ImportedNetwork(
      onnx: data, name: url.path, size: (format.height, format.width), classCount: format.classes.count, output: output)
    if output == nil, let doubt = imported.outputDoubt {
      throw HeatsweepError("\(url.path): \(doubt); name one in `model`: `{onnx: FILE, output: NAME}`")
    }
    var weights = try WeightsFile(path: url.path, contents: data)
    weights.output = output == imported.fittingOutputs.first ? nil : output
    return (try kind(of: imported.network, at: url, for: format), weights)
  }

  private static func kind(of network: Network, at url: URL, for format: ImageFormat) throws -> ModelKind {
    // Grayscale images fit any network, since their single channel is repeated.
    guard format.channels == 1 || network.imageChannels == format.channels else {
      throw NetworkError(
        "\(url.path): the network takes images of \(network.imageChannels) channels, found \(format.channels)")
    }
    return .described(Network.Description(network, name: url.deletingPathExtension().lastPathComponent))
  }
}
