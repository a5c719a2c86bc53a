import ArgumentParser
import Cluster
import Documents
import Downloads
import Files
import Foundation
import Logging
import ModelExchange
import Networks
import Studies
import StudyRuns
import Training

struct ModelCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "model", abstract: "Inspect networks, download pretrained weights, and export trained models.",
    subcommands: [ModelLayersCommand.self, ModelFetchCommand.self, ModelExportCommand.self])
}

struct ModelLayersCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "layers",
    abstract: "List the layers of a network with output shapes, receptive fields, parameters and MACs.",
    discussion: """
      Marks the default target layer, whose activations HiResCAM and Grad-CAM use. 'target_layers' in a study selects \
      another one by name. A prefix selects the last layer that begins with it: 'layer3' is the last layer of that \
      stage.

      Examples: heatsweep model layers resnet18 --size 224x224
                heatsweep model layers network.onnx
      """)

  @Argument(
    help: .value("model", "Architecture, as in the field 'model' of a study, or an ONNX file."))
  var model: String

  @Option(help: .value("size", "Input height and width (default: 105x135).")) var size: String?

  func run() throws {
    let inputSize = (size ?? "105x135").split(separator: "x", omittingEmptySubsequences: false).map { Int($0) ?? 0 }
    guard inputSize.count == 2, inputSize.allSatisfy({ (1...4096).contains($0) }) else {
      throw ValidationError("--size: expected HEIGHTxWIDTH, such as 224x224, found '\(size ?? "")'")
    }
    print(Self.table(of: try loadNetwork(inputSize: inputSize)))
  }

  private func loadNetwork(inputSize: [Int]) throws -> Network {
    if let architecture = Architecture(named: model) {
      return try architecture.network(
        imageHeight: inputSize[0], imageWidth: inputSize[1], imageChannels: 1, classCount: 4)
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
      + "\(network.name), input shape \(network.inputShape.text): \(parameters) parameters, "
      + String(format: "%.1f million multiply-accumulate operations (MACs) per image", totalMACs / 1e6)
  }
}

struct ModelFetchCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "fetch", abstract: "Download pretrained weights from the Hugging Face Hub.",
    discussion: """
      Downloads the weights of an image classifier and their preprocessing, and stores them in \
      ~/.local/share/heatsweep. 'heatsweep run' does the same for weights that a study names:

        model: resnet18
        weights: timm/resnet18.a1_in1k

      timm/NAME.TAG contains timm's weights, or torchvision's if the tag starts with 'tv'. The environment variable \
      HF_ENDPOINT selects a mirror. For models that are not built in, see heatsweep-export-model.

      Example: heatsweep model fetch timm/resnet18.a1_in1k
      """)

  @Argument(help: .value("repository", "Repository on the hub, such as timm/resnet18.a1_in1k.")) var repository: String

  @Option(
    help: .value(
      "folder", "Copy the files from this folder instead, such as one that the command printed on another machine."),
    completion: .directory)
  var from: String?

  func run() throws {
    guard let weights = HubWeights(repository: repository) else {
      throw HeatsweepError(
        "\(repository): expected a repository of the Hugging Face Hub, such as timm/resnet18.a1_in1k")
    }
    guard !weights.isDownloaded else {
      print("\(weights.repository) is already downloaded: \(weights.directory.path)")
      return
    }
    try WeightsDownload.fetch(weights, from: from)
    print("\(weights.repository): \(weights.directory.path)")
  }
}

/// Downloads pretrained weights from the Hugging Face Hub, or from the mirror that the environment variable
/// `HF_ENDPOINT` names.
enum WeightsDownload {
  /// Downloads the weights that a study names, if they are missing.
  static func fetchMissing(for file: StudyFile) throws {
    let directory = file.directory
    let names = file.unresolved.experiments.flatMap { experiment in
      experiment.arms.compactMap { experiment.weights(of: $0)?.path }
    }
    try fetchMissing(names.filter { !FileManager.default.fileExists(atPath: directory.appending(path: $0).path) })
  }

  /// - Parameter names: of repositories; others are ignored.
  static func fetchMissing(_ names: [String]) throws {
    for name in Set(names).sorted() {
      guard let weights = HubWeights(repository: name), !weights.isDownloaded else { continue }
      do {
        try fetch(weights)
        Logger.console.info("downloaded the pretrained weights \(name) to \(weights.directory.path)")
      } catch {
        throw HeatsweepError(
          """
          \(error). To bring the weights from another machine, run 'heatsweep model fetch \(name)' there, copy the \
          printed folder, and run 'heatsweep model fetch \(name) --from FOLDER' here. To train without them, from \
          random weights, add '--model compact' for a folder of images, or remove `weights` from the study; on \
          photographs, this usually costs 20 to 30 points of accuracy
          """)
      }
    }
  }

  /// - Parameter folder: a folder with the files; `nil` to download them.
  static func fetch(_ weights: HubWeights, from folder: String? = nil) throws {
    let endpoint = ProcessInfo.processInfo.environment["HF_ENDPOINT"].flatMap { $0.isEmpty ? nil : $0 }
    let base = "\(endpoint ?? "https://huggingface.co")/\(weights.repository)/resolve/main"
    do {
      try weights.fetch { file, target in
        if let folder {
          let source = URL(filePath: folder).appending(path: file)
          guard (try? FileManager.default.copyItem(at: source, to: target)) != nil else {
            throw HeatsweepError("\(source.path): cannot read the file")
          }
        } else {
          do throws(DownloadError) {
            try Download.file("\(base)/\(file)", to: target)
          } catch {
            throw HeatsweepError("cannot download \(base)/\(file) (\(error)); check the name and the connection")
          }
        }
      }
    } catch let error as WeightsError {
      throw HeatsweepError(error.description)
    }
  }
}
