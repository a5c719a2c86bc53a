import ArgumentParser
import Documents
import Files
import Foundation
import ModelExchange
import Networks

struct LayersCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "layers",
    abstract: "List the layers of a network.",
    discussion: """
      Prints the output shape, receptive field, parameters and multiply-accumulate operations of each layer. Marks \
      the default target layer, whose activations HiResCAM and Grad-CAM use. 'target_layers' in a study selects \
      another one by name. A prefix selects the last layer that begins with it: 'layer3' is the last layer of that \
      stage.

      Examples: heatsweep layers resnet18 --size 224x224
                heatsweep layers network.onnx
      """)

  @Argument(
    help: .value("model", "Architecture, as in the field 'model' of a study, or an ONNX file."))
  var model: String

  @Option(help: .value("size", "Input height and width (default: 105x135).")) var size: String?

  @Option(help: .value("count", "Channels of the images for an architecture: 1 (gray) or 3 (color).")) var channels = 1

  @Option(help: .value("count", "Number of classes for an architecture.")) var classes = 4

  func run() throws {
    let inputSize = (size ?? "105x135").split(separator: "x", omittingEmptySubsequences: false).map { Int($0) ?? 0 }
    guard inputSize.count == 2, inputSize.allSatisfy({ (1...4096).contains($0) }) else {
      throw ValidationError("--size: expected HEIGHTxWIDTH, such as 224x224, found '\(size ?? "")'")
    }
    guard [1, 3].contains(channels) else { throw ValidationError("--channels: expected 1 or 3, found \(channels)") }
    guard classes >= 2 else { throw ValidationError("--classes: expected at least 2, found \(classes)") }
    print(Self.table(of: try loadNetwork(inputSize: inputSize)))
  }

  private func loadNetwork(inputSize: [Int]) throws -> Network {
    if let architecture = Architecture(named: model) {
      return try architecture.network(
        imageHeight: inputSize[0], imageWidth: inputSize[1], imageChannels: channels, classCount: classes)
    }
    guard FileManager.default.fileExists(atPath: model) else {
      let isPath = model.contains("/") || model.contains(".")
      guard !isPath else { throw HeatsweepError("\(model): no such file") }
      let names = Architecture.all.map(\.name)
      throw HeatsweepError(
        "\(model): no such file or architecture; the architectures are \(names.joined(separator: ", "))"
          + SpellingSuggestion.text(for: model, among: names))
    }
    let chosen = (rows: inputSize[0], columns: inputSize[1])
    return try ImportedNetwork(
      onnx: ImportedNetwork.contents(of: URL(filePath: model)), name: model, size: size == nil ? nil : chosen,
      defaultSize: chosen
    ).network
  }

  private static func table(of network: Network) -> String {
    let totalMACs = Double(max(1, network.layers.reduce(0) { $0 + $1.multiplyAccumulates }))
    let attributionLayers = Set(network.attributionLayers.compactMap(network.index(ofLayer:)))
    var rows = [["layer", "operation", "output shape", "receptive field", "parameters", "MACs", ""]]
    for (index, layer) in network.layers.enumerated() {
      let percentage = 100 * Double(layer.multiplyAccumulates) / totalMACs
      rows.append([
        layer.name, layer.operation.summary, layer.shape.text,
        layer.geometry.map { $0.receptiveFieldSize ?? "whole image" } ?? "",
        "\(layer.parameterDeclarations.reduce(0) { $0 + $1.shape.count })",
        layer.multiplyAccumulates > 0 ? String(format: "%.1f%%", percentage) : "",
        attributionLayers.contains(index) ? "target layer" : "",
      ])
    }
    let parameters = network.parameterDeclarations.reduce(0) { $0 + $1.shape.count }
    return "\(TextTable(rows, textColumns: 4))\n\n"
      + "\(network.name), input shape \(network.inputShape.text), \(network.classCount) classes: "
      + "\(parameters) parameters, "
      + String(format: "%.1f million multiply-accumulate operations (MACs) per image", totalMACs / 1e6)
  }
}
