import Autodiff
import Foundation
import Kernels
import Networks

extension Parameters {
  package var count: Int { names.reduce(0) { $0 + self[$1].shape.count } }

  package func safetensors(metadata: [String: String] = [:]) -> Safetensors {
    Safetensors(tensors: named, metadata: metadata)
  }
}

extension Network {
  /// - Parameter name: the file's name, for error messages.
  package func parameters(from file: Safetensors, name: String) throws -> Parameters {
    let tensors = Dictionary(file.tensors.map { ($0.name, $0.tensor) }, uniquingKeysWith: { first, _ in first })
    return Parameters(
      try parameterDeclarations.map { declaration in
        guard let tensor = tensors[declaration.name] else {
          throw WeightsError("\(name): the tensor \"\(declaration.name)\" of \(self.name) is missing")
        }
        guard tensor.shape == declaration.shape else {
          throw WeightsError(
            "\(name): the tensor \"\(declaration.name)\" has shape \(tensor.shape), expected \(declaration.shape)")
        }
        return (declaration.name, tensor)
      })
  }

  /// Reads the parameters from a file that was created by `Parameters.safetensors`.
  package func parameters(contentsOf url: URL) throws -> Parameters {
    try parameters(from: Safetensors(contentsOf: url), name: url.path)
  }
}
