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

  /// The inference settings of a third-party model, such as its input size, that no file declares and that are guessed.
  package var assumptions: [InferenceSettings.Kind] = []

  /// The name by which workers request the file from the coordinator.
  package var name: String { "weights \(digest)" }

  /// The name of the file, or of its folder if the file has the generic name `model.safetensors`.
  package var title: String {
    let url = URL(fileURLWithPath: path)
    guard url.lastPathComponent == HubWeights.weightsFileName else { return url.lastPathComponent }
    return url.deletingLastPathComponent().lastPathComponent
  }

  package init(path: String, digest: String = "") {
    self.path = path
    self.digest = digest
  }

  /// Reads a file, and checks that its weights fit a network.
  package init(contentsOf url: URL, for network: Network) throws {
    let unresolved = WeightsFile(path: url.path)
    let data = try unresolved.unverifiedContents()
    _ = try unresolved.weights(for: network, in: data)
    try self.init(path: url.path, contents: data)
  }

  init(path: String, contents data: Data) throws {
    self.init(path: path, digest: sha256(data))
    imageHashCount = try trainingImages(in: data).count
  }

  /// Whether the file has been read; see `StudyFile.unresolved`.
  var isResolved: Bool { !digest.isEmpty }

  /// The path, relative to `UserDirectory.data`, to which the file is copied when a study moves to another machine.
  package var pathOfCopy: String { "weights/\(digest).\(isONNX ? "onnx" : "safetensors")" }

  /// The file on this machine. For a study from another machine, it is at `pathOfCopy` or among the hub downloads.
  private var local: WeightsFile {
    let copy = UserDirectory.data.appending(path: pathOfCopy).path
    let candidates = [copy, path, HubWeights(downloadedTo: path)?.file.path].compactMap(\.self)
    return WeightsFile(path: candidates.first { FileManager.default.fileExists(atPath: $0) } ?? path, digest: digest)
  }

  package func read(for network: Network) throws -> PretrainedWeights {
    try local.weights(for: network, in: contents())
  }

  /// Returns the hashes of the images that the weights were trained on, if the file records them.
  package func trainingImages() throws -> ImageHashes {
    imageHashCount > 0 ? try trainingImages(in: contents()) : ImageHashes()
  }

  /// Returns the training images that are recorded in `data`, the contents of the file.
  package func trainingImages(in data: Data) throws -> ImageHashes {
    try ImageHashes(metadata: metadata(in: data), of: path)
  }

  /// Reads the file and verifies its digest; throws `WeightsError` if it is missing or has changed.
  package func contents() throws -> Data {
    let file = local
    // The path may come from another machine: reading a device or a pipe might never end.
    var status = stat()
    guard stat(file.path, &status) != 0 || status.st_mode & S_IFMT == S_IFREG else {
      throw WeightsError("\(file.path): not a regular file")
    }
    let data = try file.unverifiedContents()
    let found = sha256(data)
    guard found == digest else {
      throw WeightsError(
        """
        \(file.path): the weights have changed since the study began; restore the file or start a new study (expected \
        SHA-256 \(digest), found \(found))
        """)
    }
    return data
  }

  /// Returns the normalization that the file or a configuration next to it declares, or that the first layers of an
  /// ONNX model apply; `nil` if there is none for the channels of the network.
  func declaredNormalization(for network: Network) -> InputNormalization? {
    guard isResolved, let data = try? unverifiedContents() else { return nil }
    var normalization = (try? metadata(in: data)).flatMap { InputNormalization(metadata: $0) }
    normalization = normalization ?? WeightsConfiguration(beside: URL(fileURLWithPath: path))?.normalization
    if normalization == nil, isONNX {
      normalization = try? ImportedNetwork(onnx: data, name: path, inputShape: network.inputShape).inputNormalization
    }
    return normalization?.isValid(channels: network.imageChannels) == true ? normalization : nil
  }
}
