import Foundation
import Networks
import Studies

/// Files of zeros that take the place of pretrained weights, which tests cannot download. They need no disk space.
package enum StandInWeights {
  /// The layers that `small.safetensors` is for. Other files have the name of an architecture or of its repository.
  package static let smallLayers = ["conv 3x3x8", "pool", "global average", "dense 4"]

  /// A directory that all processes of a run share.
  static var directory: URL {
    URL(filePath: ProcessInfo.processInfo.environment["TEST_DIRECTORY"] ?? NSTemporaryDirectory())
      .appending(path: "stand-in-weights")
  }

  /// Writes those that a study file names.
  package static func write(for file: StudyFile) throws {
    for name in file.outline.weights {
      let architecture = Architecture.all.first { [$0.pretrainedWeights, "\($0.name).safetensors"].contains(name) }
      guard architecture != nil || name == "small.safetensors" else { continue }
      let url = file.directory.appending(path: name.contains("/") ? "\(name)/model.safetensors" : name)
      guard !FileManager.default.fileExists(atPath: url.path) else { continue }
      let network =
        try architecture?.network(imageHeight: 105, imageWidth: 135, imageChannels: 1, classCount: 4)
        ?? Network.sequential("layers", inputShape: [105, 135, 1], layers: smallLayers)
      try write(network, to: url)
    }
  }

  private static func write(_ network: Network, to url: URL) throws {
    var header: [String: Any] = ["__metadata__": InputNormalization.inception.metadata]
    var size = 0
    for parameter in network.parameterDeclarations {
      let end = size + 4 * parameter.shape.count
      header[parameter.name] = ["dtype": "F32", "shape": parameter.shape.sizes, "data_offsets": [size, end]]
      size = end
    }
    let json = try JSONSerialization.data(withJSONObject: header, options: .sortedKeys)
    let start = withUnsafeBytes(of: UInt64(json.count).littleEndian) { Data($0) } + json
    try FileManager.default.createDirectory(at: url.deletingLastPathComponent(), withIntermediateDirectories: true)
    let draft = url.appendingPathExtension(UUID().uuidString)
    try start.write(to: draft)
    truncate(draft.path, start.count + size)
    rename(draft.path, url.path)
  }
}
