import Files
import Foundation
import ModelExchange
import Networks

/// A network of timm that is not built in, and so is read from an ONNX file that `heatsweep-export-model` has written.
package struct TimmModel: Sendable {
  private static let prefix = "timm/"

  /// The name in studies, such as `timm/convnext_tiny.in12k`.
  package let name: String

  /// Without a tag such as `.a1_in1k`, only timm knows the weights, even those of a built-in architecture.
  package init?(_ name: String) {
    guard name.hasPrefix(Self.prefix), let weights = HubWeights(repository: name),
      weights.builtInArchitecture == nil || !name.contains(".")
    else { return nil }
    self.name = name
  }

  /// Recovers the model from the path of its `file` on any machine.
  init?(exportedTo path: String) {
    self.init(Self.prefix + URL(filePath: path).deletingPathExtension().lastPathComponent)
  }

  package var timmName: String { String(name.dropFirst(Self.prefix.count)) }

  /// The file has a folder of its own, since the weights of a large network are further files. It is never replaced or
  /// evicted: stored studies have its digest, which depends on the version of PyTorch.
  package var file: URL { HubWeights.directory(named: "onnx/\(name)").appending(path: "\(timmName).onnx") }

  package var isExported: Bool { file.fileStatus != nil }

  /// - Throws: `NetworkError` if the model has not been exported, or is not supported.
  func architecture() throws -> Architecture {
    try requireExport()
    let network = try ImportedNetwork(onnx: ImportedNetwork.contents(of: file), name: name).network
    return Architecture(name: name, exported: network)
  }

  func requireExport() throws {
    guard isExported else { throw NetworkError("\(name) has not been exported; run 'heatsweep fetch \(name)'") }
  }
}
