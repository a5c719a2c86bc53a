import Files
import Foundation
import Networks

/// Pretrained weights from the Hugging Face Hub, which `heatsweep fetch` downloads.
package struct HubWeights: Sendable {
  /// The owner and name on the hub, such as `timm/resnet18.a1_in1k`.
  package let repository: String

  /// - Returns: `nil` unless `repository` has the form `OWNER/NAME`, with the characters that the hub allows.
  package init?(repository: String) {
    let fileExtensions = [".safetensors", ".pth", ".pt", ".ckpt", ".onnx", ".bin", ".h5", ".tar"]
    guard repository.wholeMatch(of: /[A-Za-z0-9_-][A-Za-z0-9._-]*\/[A-Za-z0-9_-][A-Za-z0-9._-]*/) != nil,
      !fileExtensions.contains(where: repository.hasSuffix)
    else { return nil }
    self.repository = repository
  }

  /// The architecture's name in timm: `resnet18` for `timm/resnet18.a1_in1k`.
  var architecture: String {
    let name = repository.split(separator: "/").last ?? ""
    return String(name.prefix { $0 != "." })
  }

  package var directory: URL { UserDirectory.data.appending(path: "weights").appending(path: repository) }

  /// The downloaded weights. The file `config.json` next to them states the preprocessing of images.
  package var file: URL { directory.appending(path: Self.weightsFileName) }

  package var isDownloaded: Bool { FileManager.default.fileExists(atPath: file.path) }

  package static let weightsFileName = "model.safetensors"

  /// Downloads the weights and their configuration. If an error is thrown, the directory is unchanged.
  package func fetch(download: (_ file: String, _ target: URL) throws -> Void) throws {
    let draft = directory.deletingLastPathComponent().appending(path: ".\(UUID().uuidString)")
    try FileManager.default.createDirectory(at: draft, withIntermediateDirectories: true)
    defer { try? FileManager.default.removeItem(at: draft) }
    // The small file is downloaded first, to find wrong names early.
    let weights = draft.appending(path: Self.weightsFileName)

    func downloadToDraft(_ file: String) throws {
      try download(file, draft.appending(path: file))
    }

    try downloadToDraft("config.json")
    // Repositories of the library transformers state the preprocessing in a file of its own.
    if TimmConfiguration.read(beside: weights) == nil { try? downloadToDraft(ImageProcessorConfiguration.fileName) }
    try downloadToDraft(Self.weightsFileName)
    let name = "\(repository)/\(Self.weightsFileName)"
    // Throws an error if the file is invalid.
    _ = try Safetensors(data: Safetensors.contents(of: weights), name: name) { _ in false }
    try? FileManager.default.removeItem(at: directory)
    try FileManager.default.moveItem(at: draft, to: directory)
  }
}

/// The preprocessing that the library transformers publishes with its weights.
struct ImageProcessorConfiguration: Decodable {
  static let fileName = "preprocessor_config.json"

  private let imageMean: [Double]
  private let imageStd: [Double]

  static func read(beside weights: URL) -> Self? {
    configuration(fileName, beside: weights)
  }

  var normalization: InputNormalization { InputNormalization(mean: imageMean, standardDeviation: imageStd) }
}

/// The file `config.json` that timm publishes with its weights.
struct TimmConfiguration: Decodable {
  private struct Pretraining: Decodable {
    let mean: [Double]
    let std: [Double]
  }

  /// The name of the architecture, such as `resnet18`; `nil` in configurations that other programs write.
  let architecture: String?

  private let pretrainedCfg: Pretraining

  static func read(beside weights: URL) -> Self? {
    configuration("config.json", beside: weights)
  }

  var normalization: InputNormalization {
    InputNormalization(mean: pretrainedCfg.mean, standardDeviation: pretrainedCfg.std)
  }
}

/// The contents of a JSON file in the folder of some weights; `nil` if there is none.
private func configuration<Contents: Decodable>(_ name: String, beside weights: URL) -> Contents? {
  let file = weights.deletingLastPathComponent().appending(path: name)
  let decoder = JSONDecoder()
  decoder.keyDecodingStrategy = .convertFromSnakeCase
  return (try? Data(contentsOf: file)).flatMap { try? decoder.decode(Contents.self, from: $0) }
}
