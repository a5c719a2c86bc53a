import Files
import Foundation
import Images
import ModelExchange
import Models
import Networks

/// A file of pretrained weights, identified by its digest, so that all workers use the same ones.
package struct WeightsFile: Codable, Sendable, Hashable {
  /// The absolute path, since each worker has its own working directory. Unless `isResolved`, it is as in the study.
  package var path: String

  /// The SHA-256 of the contents, in hexadecimal digits; empty unless `isResolved`.
  package var digest: String

  /// The number of training images whose hashes the file records; 0 unless heatsweep has trained on image files.
  package private(set) var imageHashCount = 0

  /// The inference settings of a third-party model, such as its input size, that are assumed, and not declared.
  package var assumptions: [InferenceSettings.Kind] = []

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
    let data = try Self.unverifiedContents(atPath: url.path)
    self.init(path: url.path, digest: sha256(data))
    _ = try weights(for: network, in: data)
    imageHashCount = try trainingImages(in: data).count
  }

  init(path: String, contents data: Data) throws {
    self.init(path: path, digest: sha256(data))
    imageHashCount = try trainingImages(in: data).count
  }

  /// Whether the file has been read. It has not in `StudyFile.unresolved`, which only finds errors, and is never run.
  var isResolved: Bool { !digest.isEmpty }
}

/// Access to the contents, which requires `isResolved`.
extension WeightsFile {
  /// The key by which workers request the file from the coordinator.
  package var name: String { "weights \(digest)" }

  /// The path, relative to `UserDirectory.data`, to which the file is copied when a study moves to another machine.
  package var pathOfCopy: String { "weights/\(digest).\(isONNX ? "onnx" : "safetensors")" }

  /// The path on this machine. For a study from another machine, it is `pathOfCopy` or that of a hub download.
  private var localPath: String {
    let copy = UserDirectory.data.appending(path: pathOfCopy).path
    let candidates = [copy, path, HubWeights(downloadedTo: path)?.file.path].compactMap(\.self)
    return candidates.first { FileManager.default.fileExists(atPath: $0) } ?? path
  }

  /// Reads the weights for a network; throws `WeightsError` if the file is missing, has changed or does not fit.
  package func read(for network: Network) throws -> PretrainedWeights {
    try weights(for: network, in: contents())
  }

  /// Returns the hashes of the images that the weights were trained on, if the file records them.
  package func trainingImages() throws -> ImageHashes {
    imageHashCount > 0 ? try trainingImages(in: contents()) : ImageHashes()
  }

  /// Returns the hashes of the training images that are recorded in `data`, the contents of the file.
  package func trainingImages(in data: Data) throws -> ImageHashes {
    try ImageHashes(metadata: metadata(in: data), of: path)
  }

  /// Reads the file and verifies its digest; throws `WeightsError` if it is missing or has changed.
  package func contents() throws -> Data {
    let path = localPath
    // The path may come from another machine: reading a device or a pipe might never end. A missing file fails below.
    var status = stat()
    if stat(path, &status) == 0, status.st_mode & S_IFMT != S_IFREG {
      throw WeightsError("\(path): not a regular file")
    }
    let data = try Self.unverifiedContents(atPath: path)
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

  /// Returns the normalization that the file or a configuration next to it declares, or that the first layers of an
  /// ONNX model apply; `nil` if there is none for the channels of the network.
  /// - Precondition: the initializer has just read the file from `path`, and has reported any errors in it.
  func declaredNormalization(for network: Network) -> InputNormalization? {
    guard isResolved, let data = try? Self.unverifiedContents(atPath: path) else { return nil }
    var normalization = (try? metadata(in: data)).flatMap { InputNormalization(metadata: $0) }
    normalization = normalization ?? WeightsConfiguration(beside: URL(fileURLWithPath: path))?.normalization
    if normalization == nil, isONNX {
      normalization = try? ImportedNetwork(onnx: data, name: path, inputShape: network.inputShape).inputNormalization
    }
    return normalization?.isValid(channels: network.imageChannels) == true ? normalization : nil
  }
}
