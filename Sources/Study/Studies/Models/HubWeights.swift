import DatasetSources
import Files
import Foundation
import Models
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

  /// The built-in architecture that the repository's name refers to; `nil` if the name matches no built-in
  /// architecture.
  var builtInArchitecture: Architecture? {
    Architecture.all.first { $0.timmName == architecture || $0.pretrainedWeights == repository }
  }

  package var directory: URL { Self.directory(named: repository) }

  /// The folder of a download: in `$HEATSWEEP_CACHE` if that is set, unless the user's data directory has it already.
  static func directory(named repository: String) -> URL {
    let usual = UserDirectory.data.appending(path: "weights").appending(path: repository)
    guard
      let cached = UserDirectory.chosenCache()?.perUserFolder("weights", warn: { _ in })?.appending(path: repository)
    else { return usual }
    return cached.fileStatus == nil && usual.fileStatus != nil ? usual : cached.absoluteURL
  }

  /// The location of the downloaded weights. The file `config.json` in the same folder declares the preprocessing.
  package var file: URL { directory.appending(path: Self.weightsFileName) }

  package var isDownloaded: Bool { FileManager.default.fileExists(atPath: file.path) }

  /// Whether the downloaded weights differ from their recorded digest. Version 3.0 did not record one.
  package var isDamaged: Bool {
    guard let recorded = try? Data(contentsOf: directory.appending(path: Self.digestFileName)) else { return false }
    return (try? Data(blake2b(Data(mappingFileAt: file.path)).utf8)) != recorded
  }

  private static let digestFileName = "model.blake2b"

  package static let weightsFileName = "model.safetensors"

  /// The advice that error messages give for a model that has no `model.safetensors`.
  package static let conversionAdvice = """
    convert weights in another format with heatsweep-pth-to-safetensors, or export the model with heatsweep-export-model
    """

  /// The error that a repository, or a local copy of it, lacks a file. `fetch` ignores this error for optional files.
  package struct MissingFile: Error, CustomStringConvertible {
    package let description: String

    package init(_ description: String) {
      self.description = description
    }
  }

  /// Downloads the weights and their configuration. If a download fails or is invalid, `directory` is unchanged.
  /// - Parameters:
  ///   - asTransformer: whether `config.json` must describe a supported transformer. The configuration is checked
  ///     before the weights are downloaded.
  ///   - download: downloads the named file of the repository to `target`, or throws `MissingFile`.
  package func fetch(asTransformer: Bool = false, download: (_ file: String, _ target: URL) throws -> Void) throws {
    try FileManager.default.createDirectory(
      at: directory.deletingLastPathComponent(), withIntermediateDirectories: true)
    try TemporaryFile.withDirectory(for: directory) {
      try fetch(through: $0, asTransformer: asTransformer, download: download)
    }
  }

  private func fetch(through staging: URL, asTransformer: Bool, download: (String, URL) throws -> Void) throws {
    let directory = directory
    // The small configuration file is downloaded before the weights, so that a wrong repository name fails early.
    let configuration = staging.appending(path: WeightsConfiguration.modelFileName)
    try download(configuration.lastPathComponent, configuration)
    if asTransformer { _ = try TransformerConfiguration(contentsOf: configuration, name: repository) }
    let weights = staging.appending(path: Self.weightsFileName)
    // The `transformers` library declares the preprocessing in a separate, optional file. If that file is missing,
    // studies that use the weights get a warning.
    let optional = WeightsConfiguration.processorFileName
    do {
      let isStated = WeightsConfiguration(of: weights).normalization != nil
      if !isStated { try download(optional, staging.appending(path: optional)) }
    } catch is MissingFile {}
    try download(Self.weightsFileName, weights)
    let name = "\(repository)/\(Self.weightsFileName)"
    // Parsing the header rejects an invalid file.
    let contents = try Safetensors.contents(of: weights)
    _ = try Safetensors(data: contents, name: name, isIncluded: { _ in false })
    try Data(blake2b(contents).utf8).write(to: staging.appending(path: Self.digestFileName))
    try? FileManager.default.removeItem(at: directory)
    try FileManager.default.moveItem(at: staging, to: directory)
  }

  /// Returns a network and its parameters, loaded from these weights, with a randomly initialized two-class head as a
  /// placeholder. The weights must have been downloaded.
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
