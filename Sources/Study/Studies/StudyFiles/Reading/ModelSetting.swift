import Documents
import Foundation
import Images
import ModelExchange
import Networks

/// The field `model` of a study file.
enum ModelSetting {
  case builtIn(ModelKind)
  case file(String)

  /// A list of layers in the syntax of `Network.sequential`.
  case layers([String])

  init(_ field: DocumentField) throws {
    guard field.node.fields != nil else {
      if let text = field.node.text, text.hasSuffix(".onnx") {
        throw field.error("write `{onnx: \(DocumentField.truncated(text))}` for a model in a file")
      }
      if let advice = field.node.text.flatMap(ImportedNetwork.exportAdvice) { throw field.error(advice) }
      if let weights = field.node.text.flatMap(HubWeights.init) {
        if let architecture = Architecture.all.first(where: { $0.timmName == weights.architecture }) {
          throw field.error(
            "write `model: \(architecture.name)` and `weights: \(weights.repository)` for pretrained weights")
        }
        throw field.error(
          """
          \(weights.architecture) is not built in; for a model of timm, run `heatsweep-export-model timm:NAME \
          FILE.onnx` and set `model: {onnx: FILE.onnx}`
          """)
      }
      self = .builtIn(.named(try field.choice(among: Architecture.all.map(\.name))))
      return
    }
    let fields = try field.fields(known: ["onnx", "layers"])
    switch (fields["onnx"], fields["layers"]) {
    case (let file?, nil):
      if let advice = file.node.text.flatMap(ImportedNetwork.exportAdvice) { throw file.error(advice) }
      self = .file(try file.text(expected: "the path of an ONNX file") { !$0.isEmpty && !$0.utf8.contains(0) })
    case (nil, let layers?):
      let texts = try layers.items(expected: "layers").map { item in
        try item.text(expected: Network.layerSyntax) { !$0.isEmpty && $0.count < 100 }
      }
      self = .layers(texts)
    default: throw field.error(expected: "a model's name, `onnx` or `layers`")
    }
  }

  /// - Parameter directory: the base of relative paths; `nil` to read no files.
  func model(for format: ImageFormat, directory: URL?) throws -> (model: ModelKind, weights: WeightsFile?) {
    switch self {
    case .builtIn(let model): return (model, nil)
    case .layers(let layers):
      let network = try Network.sequential(
        "layers", inputShape: [format.height, format.width, format.channels], layers: layers)
      guard network.classCount == format.classes.count || format.classes.isEmpty else {
        throw NetworkError(
          "the last layer has \(network.classCount) units for \(format.classes.count) classes; use one unit per class")
      }
      return (.described(Network.Description(network)), nil)
    case .file(let path):
      guard let directory else { return (.file(path), WeightsFile(path: path, digest: "")) }
      let url = URL(fileURLWithPath: path, relativeTo: directory).standardizedFileURL
      let data = try ImportedNetwork.contents(of: url)
      let network = try ImportedNetwork(
        onnx: data, name: url.path, size: (format.height, format.width), classCount: format.classes.count
      ).network
      // Gray images are repeated over the channels.
      guard format.channels == 1 || network.imageChannels == format.channels else {
        throw NetworkError(
          "\(url.path): the network takes images of \(network.imageChannels) channels, found \(format.channels)")
      }
      let name = url.deletingPathExtension().lastPathComponent
      do {
        return (.described(Network.Description(network, name: name)), try WeightsFile(path: url.path, contents: data))
      } catch let error as WeightsError {
        throw NetworkError(error.description)
      }
    }
  }
}
