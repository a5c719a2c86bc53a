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

  /// The conventions of a third-party model that are guessed, since neither its file nor the study file declares them.
  package var assumptions: [Conventions.Kind] = []

  /// The name by which workers request the file from the coordinator.
  package var name: String { "weights \(digest)" }

  /// The name of the file, or of its folder if the file has the generic name `model.safetensors`.
  package var title: String {
    let url = URL(fileURLWithPath: path)
    guard url.lastPathComponent == HubWeights.weightsFileName else { return url.lastPathComponent }
    return url.deletingLastPathComponent().lastPathComponent
  }

  package init(path: String, digest: String) {
    self.path = path
    self.digest = digest
  }

  /// Reads a file, and checks that its weights fit a network.
  package init(contentsOf url: URL, for network: Network) throws {
    let unresolved = WeightsFile(path: url.path, digest: "")
    let data = try unresolved.data(at: url.path)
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

  /// The path of the file on this machine. If the study comes from another one, that is a copy or a download.
  private var localPath: String {
    let copy = UserDirectory.data.appending(path: pathOfCopy).path
    let candidates = [copy, path, HubWeights(downloadedTo: path)?.file.path].compactMap(\.self)
    return candidates.first { FileManager.default.fileExists(atPath: $0) } ?? path
  }

  package func read(for network: Network) throws -> PretrainedWeights {
    try weights(for: network, in: contents())
  }

  /// Returns the images that the weights were trained on, if the file records them.
  package func trainingImages() throws -> ImageHashes {
    imageHashCount > 0 ? try trainingImages(in: contents()) : ImageHashes()
  }

  /// Returns the training images that are recorded in `data`, the contents of the file.
  package func trainingImages(in data: Data) throws -> ImageHashes {
    try ImageHashes(metadata: metadata(in: data), of: path)
  }

  /// - Throws: `WeightsError` if the file is missing or has changed.
  package func contents() throws -> Data {
    let path = localPath
    // The path may come from another machine: reading a device or a pipe might never end.
    var status = stat()
    guard stat(path, &status) != 0 || status.st_mode & S_IFMT == S_IFREG else {
      throw WeightsError("\(path): not a regular file")
    }
    let data = try data(at: path)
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

  /// Returns the normalization that the file or a configuration next to it declares, or that its first layers apply;
  /// `nil` if there is none for the channels of the network.
  func declaredNormalization(for network: Network) -> InputNormalization? {
    guard isResolved, let data = try? data(at: path) else { return nil }
    let normalization: InputNormalization? =
      (try? metadata(in: data)).flatMap { InputNormalization(metadata: $0) }
      ?? WeightsConfiguration.read(beside: URL(fileURLWithPath: path))?.normalization
      ?? (try? ImportedNetwork(onnx: data, name: path, inputShape: network.inputShape))?.inputNormalization
    return normalization?.isValid(channels: network.imageChannels) == true ? normalization : nil
  }
}
