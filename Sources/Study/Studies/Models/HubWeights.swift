import DatasetSources
import Files
import Foundation
import Networks

/// Pretrained weights from the Hugging Face Hub, which `heatsweep fetch` downloads.
package struct HubWeights: Sendable {
  /// The owner and name on the hub, such as `timm/resnet18.a1_in1k`.
  package let repository: String

  /// - Returns: `nil` unless `repository` has the form `OWNER/NAME`, and is not the relative path of a weights file.
  package init?(repository: String) {
    let fileExtensions = [".safetensors", ".pth", ".pt", ".ckpt", ".onnx", ".bin", ".h5", ".tar"]
    guard repository.wholeMatch(of: /[A-Za-z0-9_-][A-Za-z0-9._-]*\/[A-Za-z0-9_-][A-Za-z0-9._-]*/) != nil,
      !fileExtensions.contains(where: repository.hasSuffix)
    else { return nil }
    self.repository = repository
  }

  /// Recovers the repository from the path of downloaded weights on any machine, which ends with `OWNER/NAME/FILE`.
  init?(downloadedTo path: String) {
    self.init(repository: path.split(separator: "/").dropLast().suffix(2).joined(separator: "/"))
  }

  /// The architecture's name in timm: `resnet18` for `timm/resnet18.a1_in1k`.
  var architecture: String {
    let name = repository.split(separator: "/").last ?? ""
    return String(name.prefix { $0 != "." })
  }

  /// The architecture that these weights are for, as far as their name tells; `nil` unless it is built in.
  var builtInArchitecture: Architecture? {
    Architecture.all.first { $0.timmName == architecture || $0.pretrainedWeights == repository }
  }

  package var directory: URL { UserDirectory.data.appending(path: "weights").appending(path: repository) }

  /// The downloaded weights. The file `config.json` next to them declares the preprocessing of images.
  package var file: URL { directory.appending(path: Self.weightsFileName) }

  package var isDownloaded: Bool { FileManager.default.fileExists(atPath: file.path) }

  package static let weightsFileName = "model.safetensors"

  /// What to do with a model that lacks that file.
  package static let conversionAdvice = """
    convert weights in another format with heatsweep-pth-to-safetensors, or export the model with heatsweep-export-model
    """

  /// The error for a file that a repository, or a copy of it, does not have. Unlike other errors, it is no reason to
  /// stop if the file is optional.
  package struct MissingFile: Error, CustomStringConvertible {
    package let description: String

    package init(_ description: String) {
      self.description = description
    }
  }

  /// Downloads the weights and their configuration. If a download fails or is invalid, the directory is unchanged.
  /// - Parameters:
  ///   - asTransformer: whether the configuration has to describe the network. That is checked before the weights
  ///     are downloaded.
  ///   - download: downloads the named file of the repository to `target`, or throws `MissingFile`.
  package func fetch(asTransformer: Bool = false, download: (_ file: String, _ target: URL) throws -> Void) throws {
    let staging = directory.deletingLastPathComponent().appending(path: ".\(UUID().uuidString)")
    try FileManager.default.createDirectory(at: staging, withIntermediateDirectories: true)
    defer { try? FileManager.default.removeItem(at: staging) }
    // The small file is downloaded first, to find wrong names early.
    let configuration = staging.appending(path: WeightsConfiguration.timmFileName)
    try download(configuration.lastPathComponent, configuration)
    if asTransformer { _ = try TransformerConfiguration(contentsOf: configuration, name: repository) }
    let weights = staging.appending(path: Self.weightsFileName)
    // The `transformers` library declares the preprocessing in an optional file. Without it, studies get a warning.
    let optional = WeightsConfiguration.transformersFileName
    do {
      if WeightsConfiguration(beside: weights) == nil { try download(optional, staging.appending(path: optional)) }
    } catch is MissingFile {}
    try download(Self.weightsFileName, weights)
    let name = "\(repository)/\(Self.weightsFileName)"
    // Parsing the header rejects an invalid file.
    _ = try Safetensors(data: Safetensors.contents(of: weights), name: name, isIncluded: { _ in false })
    try? FileManager.default.removeItem(at: directory)
    try FileManager.default.moveItem(at: staging, to: directory)
  }

  /// Returns a network with these weights, which must have been downloaded, and with a random placeholder as its head.
  package func model(
    _ builtIn: Architecture, size: PixelSize, channels: Int
  ) throws -> (network: Network, parameters: Parameters) {
    var network = try builtIn.network(
      imageHeight: size.rows, imageWidth: size.columns, imageChannels: channels, classCount: 2)
    let weights = try WeightsFile(contentsOf: file, for: network)
    network.inputNormalization = try weights.declaredNormalization(for: network)
    return (network, network.initialParameters(seed: 0, pretrained: try weights.read(for: network)))
  }
}
