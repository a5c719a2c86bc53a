import Files
import Foundation
import Images
import Models
import Networks

/// A file of pretrained weights. The file is identified by its digest, so that all workers use the same weights.
package struct WeightsFile: Codable, Sendable, Hashable {
  /// The path of the file. The parser makes the path absolute, since workers run in other directories.
  package var path: String

  /// The SHA-256 of the contents, in hexadecimal.
  package var digest: String

  /// The number of training images whose hashes the file records for the data leakage check. It is 0 unless heatsweep
  /// trained the weights on image files.
  package private(set) var imageHashCount = 0

  /// `true` if `ImageHashes.isIncomplete`. Other files have no value, so that they are stored as in version 4.0.
  private var omitsImageHashes: Bool?

  /// The inference settings, such as the input size, that heatsweep assumes for these weights, since no file states
  /// them.
  package var assumptions: [InferenceSettings.Kind] = []

  /// `nil` if the file's last layer is kept as it is, or is never read, as in a safetensors file.
  package var headChange: HeadChange?

  /// The output of an ONNX file that the user has named; `nil` if it is the first that fits.
  var output: String?

  /// `true` for a `.heatsweep` file in the field `model`, whose head is read too. Other files have no value, so that
  /// they are stored as in version 3.0.
  var includesHead: Bool?

  /// The name of the file, or of its folder if the file has the generic name `model.safetensors`.
  package var title: String {
    let url = URL(fileURLWithPath: path)
    guard url.lastPathComponent == HubWeights.weightsFileName else { return url.lastPathComponent }
    return url.deletingLastPathComponent().lastPathComponent
  }

  /// The key by which workers request the file from the coordinator. Files with the same digest have the same key.
  package var requestKey: String { "weights \(digest)" }

  package init(path: String, digest: String) {
    self.path = path
    self.digest = digest
  }

  init(path: String, contents data: Data) throws {
    self.init(path: path, digest: sha256(data))
    try countImageHashes(in: data)
  }

  /// Reads a file, and checks that its weights fit a network.
  package init(contentsOf url: URL, for network: Network, output: String? = nil) throws {
    self.init(path: url.path, digest: "")
    self.output = isONNX ? output : nil
    let data = try unverifiedContents(at: URL(fileURLWithPath: path))
    digest = sha256(data)
    // The weights are parsed before the image hashes, since `weights(for:in:)` has better errors for unsupported
    // formats.
    _ = try weights(for: network, in: data)
    try countImageHashes(in: data)
  }

  private mutating func countImageHashes(in data: Data) throws {
    let hashes = try trainingImages(in: data)
    imageHashCount = hashes.count
    omitsImageHashes = hashes.isIncomplete ? true : nil
  }

  /// Returns the path, relative to `UserDirectory.data`, of the copy that is made if a study moves to another machine.
  package func pathOfCopy() -> String {
    "weights/\(digest).\(isONNX ? "onnx" : "safetensors")"
  }

  /// Reads the weights for a network; throws `WeightsError` if the file is missing, has changed or does not fit.
  package func read(for network: Network) throws -> PretrainedWeights {
    try weights(for: network, in: contents())
  }

  /// Returns the hashes of the images that the weights were trained on, if the file records them.
  package func trainingImages() throws -> ImageHashes {
    imageHashCount > 0 ? try trainingImages(in: contents()) : ImageHashes(isIncomplete: omitsImageHashes == true)
  }

  /// Returns the hashes that the file's export has withheld; `nil` unless they are beside it. Trials do not read them,
  /// so that all workers write the same models.
  package func privateImages() throws -> ImageHashes? {
    omitsImageHashes == true ? try PrivateHashes.read(for: URL(filePath: path)) { digest } : nil
  }

  /// Returns the hashes of the training images that are recorded in `data`, the contents of the file.
  package func trainingImages(in data: Data) throws -> ImageHashes {
    try ImageHashes(metadata: metadata(in: data), of: path)
  }

  /// Reads the file and verifies its digest; throws `WeightsError` if it is missing or has changed.
  package func contents() throws -> Data {
    let path = localPath()
    // Only regular files are read, since a path from another machine could name a device or a pipe, which might block
    // forever. A missing file is reported by the read below.
    if let status = URL(fileURLWithPath: path).fileStatus, status.st_mode & S_IFMT != S_IFREG {
      throw WeightsError("\(path): not a regular file")
    }
    let data = try unverifiedContents(at: URL(fileURLWithPath: path))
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

  /// Returns the path of the file on this machine. The first existing candidate is used: the copy at `pathOfCopy()`,
  /// the original `path`, or a download or an export of the same name.
  private func localPath() -> String {
    let copy = UserDirectory.data.appending(path: pathOfCopy()).path
    let namesake = isONNX ? TimmModel(exportedTo: path)?.file : HubWeights(downloadedTo: path)?.file
    let candidates = [copy, path, namesake?.path].compactMap(\.self)
    return candidates.first { FileManager.default.fileExists(atPath: $0) } ?? path
  }
}
