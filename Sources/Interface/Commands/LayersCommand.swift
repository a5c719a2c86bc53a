import Application
import ArgumentParser
import DatasetSources
import Documents
import Files
import Foundation
import ModelExchange
import Models
import Networks
import Studies
import Terminal

struct LayersCommand: ParsableCommand {
  /// The size of the synthetic cardiac images.
  private static let defaultSize = PixelSize(rows: 105, columns: 135)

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
    help: .value("model", "Architecture, as in the field 'model' of a study, or an .onnx or .heatsweep file."))
  var model: String

  @Option(help: .value("size", "Input size as HEIGHTxWIDTH (default: 105x135).")) var size: PixelSize?

  @Option(help: .value("count", "Channels of the images for an architecture: 1 (gray) or 3 (color).")) var channels = 1

  @Option(help: .value("count", "Number of classes for an architecture.")) var classes = 4

  func validate() throws {
    guard [1, 3].contains(channels) else { throw ValidationError("--channels: expected 1 or 3, found \(channels)") }
    guard classes >= 2 else { throw ValidationError("--classes: expected at least 2, found \(classes)") }
  }

  func run() throws {
    writeOutput(try loadNetwork().layerTable)
  }

  private func loadNetwork() throws -> Network {
    try TimmModel(model)?.exportIfMissing()
    let input = size ?? Self.defaultSize
    let here = URL(filePath: FileManager.default.currentDirectoryPath)
    let pretrained = PathKind(of: model) == .file ? nil : PretrainedModel(model)
    if let architecture = try pretrained?.architecture(relativeTo: here) ?? Architecture(named: model) {
      let (rows, columns) = (size == nil ? architecture.exportedSize : nil) ?? (input.rows, input.columns)
      return try architecture.network(
        imageHeight: rows, imageWidth: columns, imageChannels: channels, classCount: classes)
    }
    guard FileManager.default.fileExists(atPath: model) else { throw unknownModelError }
    if model.hasSuffix(".\(Pipeline.fileExtension)") {
      let network = try Pipeline(contentsOf: URL(filePath: model)).models[0].branches[0].network.network
      guard let size else { return network }
      return try Network.Description(network).network(for: [size.rows, size.columns, network.imageChannels])
    }
    // The input size that the file declares has priority over the default, but not over --size.
    let imported = try ImportedNetwork(
      onnx: ImportedNetwork.contents(of: URL(filePath: model)), name: model, size: size.map { ($0.rows, $0.columns) },
      defaultSize: (input.rows, input.columns))
    return imported.network
  }

  private var unknownModelError: HeatsweepError {
    if model.contains("/") || model.contains(".") { return HeatsweepError("\(model): no such file") }
    let names = Architecture.all.map(\.name)
    return HeatsweepError(
      "\(model): no such file or architecture; the architectures are \(names.joined(separator: ", "))"
        + SpellingSuggestion.text(for: model, among: names))
  }
}
