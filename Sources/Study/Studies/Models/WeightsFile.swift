import DatasetSources
import Files
import Foundation
import Images
import ModelExchange
import Models
import Networks

/// A file of pretrained weights, identified by its digest, so that all workers use the same ones.
package struct WeightsFile: Codable, Sendable, Hashable {
  /// The file's path. It is absolute, since each worker has its own working directory. If no files were read, it is the
  /// path in the study file.
  package var path: String

  /// SHA-256 in hexadecimal digits; empty if no files were read.
  package var digest: String

  /// The number of `trainingImages()`; 0 unless heatsweep has trained the weights on images from files.
  package private(set) var imageHashCount = 0

  /// The conventions that neither the study file nor the network of another program states.
  package var assumptions: [Conventions.Kind] = []

  /// The name by which workers request the file from the coordinator.
  package var name: String { "weights \(digest)" }

  /// The name of the file, or of its folder if all files of the Hugging Face Hub have the name.
  package var title: String {
    let url = URL(fileURLWithPath: path)
    guard url.lastPathComponent == HubWeights.weightsFileName else { return url.lastPathComponent }
    return url.deletingLastPathComponent().lastPathComponent
  }

  package init(path: String, digest: String) {
    self.path = path
    self.digest = digest
  }

  package init(contentsOf url: URL, for network: Network) throws {
    let data = try Self.contents(of: url.path)
    _ = try Self.weights(of: network, data: data, path: url.path)
    try self.init(path: url.path, contents: data)
  }

  init(path: String, contents data: Data) throws {
    self.init(path: path, digest: sha256(data))
    imageHashCount = try trainingImages(in: data).count
  }

  /// The path of a copy that was brought to a machine with the study, relative to `UserDirectory.data`.
  package var pathOfCopy: String { "weights/\(digest).\(isONNX ? "onnx" : "safetensors")" }

  /// The path of the file or, if the study comes from another machine, of this machine's copy: one that was brought
  /// with the study, or one from the Hugging Face Hub.
  private var localPath: String {
    let copy = UserDirectory.data.appending(path: pathOfCopy).path
    if FileManager.default.fileExists(atPath: copy) { return copy }
    let components = path.split(separator: "/")
    guard !FileManager.default.fileExists(atPath: path), components.count > 2,
      let weights = HubWeights(repository: components.suffix(3).prefix(2).joined(separator: "/")), weights.isDownloaded
    else { return path }
    return weights.file.path
  }

  package func read(for network: Network) throws -> PretrainedWeights {
    try Self.weights(of: network, data: contents(), path: localPath)
  }

  /// Returns the images that the weights were trained on, as far as the file knows them.
  package func trainingImages() throws -> ImageHashes {
    imageHashCount > 0 ? try trainingImages(in: contents()) : ImageHashes()
  }

  /// - Parameter data: the contents of the file.
  package func trainingImages(in data: Data) throws -> ImageHashes {
    try ImageHashes(metadata: Self.metadata(of: data, path: path), of: path)
  }

  /// Throws `WeightsError` if the file is missing or has changed.
  package func contents() throws -> Data {
    let path = localPath
    // The path may come from another machine: reading a device or a pipe might never end.
    var status = stat()
    guard stat(path, &status) != 0 || status.st_mode & S_IFMT == S_IFREG else {
      throw WeightsError("\(path): not a regular file")
    }
    let data = try Self.contents(of: path)
    let found = sha256(data)
    guard found == digest else {
      throw WeightsError(
        """
        \(path): the weights have changed since the study began; restore the file or start a new study (expected \
        SHA-256 \(digest), found \(found))
        """)
    }
    return data
  }

  /// Returns the contents of a file. For an ONNX file, they include the weights that are stored next to it.
  package static func contents(of path: String) throws -> Data {
    let url = URL(fileURLWithPath: path)
    guard isONNX(path) else { return try Safetensors.contents(of: url) }
    do {
      return try ImportedNetwork.contents(of: url)
    } catch let error as NetworkError {
      throw WeightsError(error.description)
    }
  }

  var isONNX: Bool { Self.isONNX(path) }

  private static func isONNX(_ path: String) -> Bool {
    path.lowercased().hasSuffix(".onnx")
  }

  package static func metadata(of data: Data, path: String) throws -> [String: String] {
    if isONNX(path) { return ONNXMetadata(data).properties }
    return try Safetensors(data: data, name: path) { _ in false }.metadata
  }

  package static func weights(of network: Network, data: Data, path: String) throws -> PretrainedWeights {
    if let advice = ImportedNetwork.exportAdvice(for: path) { throw WeightsError("\(path): \(advice)") }
    // PyTorch's files are ZIP archives or, until version 1.5, serialized Python objects. The length of a safetensors
    // header may begin with the same bytes, but is followed by JSON.
    let isSafetensors = data.dropFirst(8).first == UInt8(ascii: "{")
    guard isSafetensors || (!data.starts(with: Array("PK".utf8)) && data.first != 0x80) else {
      throw WeightsError(
        "\(path): this is a file of PyTorch; convert it: heatsweep-pth-to-safetensors weights.pth weights.safetensors")
    }
    guard isONNX(path) else { return try PretrainedWeights(of: network, data: data, name: path) }
    do {
      let model = try ImportedNetwork(
        onnx: data, name: path, inputShape: network.inputShape, classCount: network.classCount)
      let shapes = Dictionary(uniqueKeysWithValues: network.parameterDeclarations.map { ($0.name, $0.shape) })
      guard Set(shapes.keys) == Set(model.network.parameterDeclarations.map(\.name)) else {
        throw WeightsError(
          "\(path): its layers are not those of \(network.name); set `model: {onnx: FILE}` to use them")
      }
      // Omits the weights of the classifier if the number of classes differs. They are initialized randomly then.
      return PretrainedWeights(model.weights.filter { shapes[$0.key] == $0.value.shape })
    } catch let error as NetworkError {
      throw WeightsError(error.description)
    }
  }

  /// The normalization that the file or a configuration next to it states, if it fits the channels of the images.
  func statedNormalization(for network: Network) -> InputNormalization? {
    guard !digest.isEmpty else { return nil }
    let url = URL(fileURLWithPath: path)
    let metadata = try? Self.metadata(of: Safetensors.contents(of: url), path: path)
    var normalization: InputNormalization? =
      metadata.flatMap { InputNormalization(metadata: $0) }
      ?? TimmConfiguration.read(beside: url)?.normalization
      ?? ImageProcessorConfiguration.read(beside: url)?.normalization
    if normalization == nil {
      let model = try? ImportedNetwork(onnx: Self.contents(of: path), name: path, inputShape: network.inputShape)
      normalization = model?.inputNormalization
    }
    guard normalization?.isValid(channels: network.imageChannels) == true else { return nil }
    return normalization
  }
}

extension HubWeights {
  /// A network with these weights, which were downloaded before.
  package func model(
    _ architecture: Architecture, size: PixelSize, channels: Int
  ) throws -> (network: Network, parameters: Parameters) {
    var network = try architecture.network(
      imageHeight: size.rows, imageWidth: size.columns, imageChannels: channels, classCount: 2)
    let weights = try WeightsFile(contentsOf: file, for: network)
    network.inputNormalization = weights.statedNormalization(for: network)
    return (network, network.initialParameters(seed: 0, pretrained: try weights.read(for: network)))
  }
}
