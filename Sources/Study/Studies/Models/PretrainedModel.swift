import DatasetSources
import Foundation
import Networks

/// A name that stands for both a network and its weights: a repository of the Hugging Face Hub, such as
/// `facebook/dinov2-base`, a folder with the same files, or a `TimmModel`.
package struct PretrainedModel {
  package let name: String

  /// Returns `nil` for an ONNX file, and for a name without a slash, which denotes a built-in architecture.
  package init?(_ name: String) {
    guard name.contains("/"), !name.hasSuffix(".onnx") else { return nil }
    self.name = name
  }

  /// The built-in architecture that `name` refers to; `nil` if the architecture must be read from `config.json`.
  package var builtInArchitecture: Architecture? { HubWeights(repository: name)?.builtInArchitecture }

  /// Returns the model's architecture, with `pretrainedWeights` set to `name`.
  /// - Parameter directory: the base of a relative path. Unless `name` refers to a built-in architecture, an existing
  ///   folder takes precedence over a Hub repository of the same name.
  /// - Throws: `NetworkError` if the model has not been downloaded, or is not supported.
  package func architecture(relativeTo directory: URL) throws -> Architecture {
    func described() throws -> Architecture {
      let (name, configuration) = try transformer(relativeTo: directory)
      return Architecture(name: name, configuration: configuration)
    }

    var architecture = try TimmModel(name)?.architecture() ?? builtInArchitecture ?? described()
    architecture.pretrainedWeights = name
    return architecture
  }

  /// Returns the name of the model's folder, and the transformer configuration that the folder contains.
  func transformer(relativeTo directory: URL) throws -> (name: String, configuration: TransformerConfiguration) {
    var folder = URL(fileURLWithPath: name, relativeTo: directory).standardizedFileURL
    if PathKind(of: folder.path) != .directory {
      guard let weights = HubWeights(repository: name) else { throw NetworkError("no folder at \(folder.path)") }
      guard weights.isDownloaded else {
        throw NetworkError("\(name) has not been downloaded; run 'heatsweep fetch \(name)'")
      }
      folder = weights.directory
    }
    let file = folder.appending(path: TransformerConfiguration.fileName)
    return (folder.lastPathComponent, try TransformerConfiguration(contentsOf: file, name: name))
  }
}

extension Architecture {
  /// Creates a transformer that is not built in.
  init(name: String, configuration: TransformerConfiguration) {
    self.init(
      name: name, summary: "the vision transformer \(name), with the architecture of \(configuration.kind.title)",
      configuration: configuration, pretrainedWeights: nil)
  }
}
