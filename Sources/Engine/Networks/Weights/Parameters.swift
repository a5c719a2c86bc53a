import Autodiff
import Foundation
import Kernels
import Randomness

/// The parameters of a network by name, in the order of its layers.
package struct Parameters {
  package private(set) var names: [String]
  private var tensors: [String: Tensor]

  /// - Parameter values: the names must be unique.
  package init(_ values: [(name: String, tensor: Tensor)]) {
    names = values.map(\.name)
    tensors = Dictionary(uniqueKeysWithValues: values.map { ($0.name, $0.tensor) })
  }

  /// Traps if the network does not have the parameter.
  package subscript(name: String) -> Tensor {
    get {
      guard let tensor = tensors[name] else { preconditionFailure("the network has no parameter \(name)") }
      return tensor
    }
    set {
      precondition(tensors[name]?.shape == newValue.shape, "expected the same shape for the parameter \(name)")
      tensors[name] = newValue
    }
  }

  /// The values with their names, in the order of the layers.
  package var named: [(name: String, tensor: Tensor)] { names.map { ($0, self[$0]) } }

  /// Returns some of the values, by parameter name.
  package func values(of names: [String]) -> [String: Tensor] {
    Dictionary(uniqueKeysWithValues: names.map { ($0, self[$0]) })
  }

  /// Returns the same values, except for the given ones, by parameter name.
  package func replacing(_ values: [String: Tensor]) -> Parameters {
    var parameters = self
    for (name, value) in values {
      parameters[name] = value
    }
    return parameters
  }

  /// Returns the same values, with the named parameters as variables and all others as constants.
  package func requiringGradients(for variables: some Sequence<String>) -> Parameters {
    let variables = Set(variables)
    return Parameters(names.map { ($0, variables.contains($0) ? self[$0].asVariable : self[$0].detached) })
  }
}

/// A parameter of a layer.
package struct ParameterDeclaration: Sendable {
  /// The way in which training updates a parameter.
  package enum Role: Sendable {
    /// The optimizer updates the parameter using its gradient.
    case trainable

    /// The parameter is updated with the statistics of each batch.
    case runningStatistic

    case constant
  }

  package let name: String
  package let shape: Shape
  package let initializer: Initializer
  package var role = Role.trainable

  /// The sizes in PyTorch's `state_dict` if the elements have the same order there; otherwise `nil`.
  package var storedSizes: [Int]?
}

package enum Initializer: Codable, Hashable, Sendable {
  case zeros
  case ones

  /// Values that are sampled uniformly from -bound...bound.
  case uniform(within: Double)

  /// Uniform in ±sqrt(6 / fan-in), for layers followed by ReLU (He et al., 2015).
  case heUniform

  /// Normal with standard deviation sqrt(2 / fan-in), for layers followed by ReLU (He et al., 2015).
  case heNormal

  /// Uniform in ±1 / sqrt(fan-in), the default of PyTorch's dense and convolutional layers: smaller than He's by a
  /// factor of sqrt(6).
  case fanInUniform

  /// Samples initial values for a shape such as inputs x outputs, or rows x columns x inputs x outputs.
  package func sample(_ shape: Shape, seed: UInt64) -> Buffer {
    let kernelPixels = Double(shape.sizes.dropLast(2).reduce(1, *))
    let fanIn = kernelPixels * Double(shape.rank >= 2 ? shape[shape.rank - 2] : 1)
    var random = RandomGenerator(seed: seed)

    func uniform(_ bound: Double) -> Buffer {
      Buffer(random.uniforms(shape.count, in: -bound...bound))
    }

    switch self {
    case .zeros: return Buffer(repeating: 0, count: shape.count)
    case .ones: return Buffer(repeating: 1, count: shape.count)
    case .uniform(let bound): return uniform(bound)
    case .heUniform: return uniform((6 / fanIn).squareRoot())
    case .heNormal: return Buffer(random.normals(shape.count, deviation: (2 / fanIn).squareRoot()))
    case .fanInUniform: return uniform(1 / fanIn.squareRoot())
    }
  }
}
