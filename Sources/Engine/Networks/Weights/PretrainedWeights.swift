import Autodiff
import Foundation
import Kernels
import Randomness

/// Weights with which a network is initialized, except the head if they come from a safetensors file, so that networks
/// still differ by their seeds.
package struct PretrainedWeights: Sendable {
  /// The weights by parameter name.
  private var values: [String: Value]

  /// The kernels of a classifier that was removed. They start like those of any new classifier.
  fileprivate var removedKernels: Set<String> = []

  /// - Parameter values: the weights by parameter name. Parameters without a value are initialized randomly.
  package init(_ values: [String: Tensor]) {
    self.values = values.mapValues(\.value)
  }

  /// The value of a parameter; `nil` if it has no pretrained one.
  package subscript(name: String) -> Value? { values[name] }

  /// Returns the same weights and further ones, by parameter name.
  package func adding(_ others: [String: Tensor]) -> PretrainedWeights {
    var weights = self
    weights.values.merge(others.mapValues(\.value)) { _, other in other }
    return weights
  }

  /// Returns the weights with other outputs of the layers that compute the logits.
  /// - Parameter order: the present output that each output becomes; `nil` to initialize these layers anew.
  /// - Throws: `WeightsError` if other layers than dense ones and convolutions compute the logits.
  package func changingClassifier(of network: Network, toOutputs order: [Int]?) throws -> PretrainedWeights {
    let layers = network.classifiersAndFollowing.classifiers.map { network.layers[$0].name }
    guard !layers.isEmpty else {
      throw WeightsError("\(network.name) has other classes than the dataset, and ends in no layer that can be changed")
    }
    var weights = self
    for name in layers.flatMap({ ["\($0)/kernel", "\($0)/bias"] }) {
      guard let value = weights.values.removeValue(forKey: name), let order else { continue }
      // The outputs are the last axis of kernels and biases.
      let elements = Tensor(value.shape, value.buffer).array
      let reordered = elements.indices.map { elements[$0 - $0 % order.count + order[$0 % order.count]] }
      weights.values[name] = onCPU { Tensor(value.shape, reordered).value }
    }
    weights.removedKernels = order == nil ? Set(layers.map { "\($0)/kernel" }) : []
    return weights
  }

  /// Reads only the network's weights: names and layout of heatsweep, Keras, torchvision or timm, and any prefix.
  package init(of network: Network, data: Data, name: String) throws {
    // The first pass reads only the names, since a file can contain much more data than is needed.
    var storedNames: Set<String> = []
    _ = try Safetensors(data: data, name: name) {
      storedNames.insert($0)
      return false
    }
    let (expectedTensors, prefixes) = network.storedTensors(matching: storedNames)
    guard let prefix = prefixes.first, prefixes.count == 1 else {
      throw WeightsError(
        "\(name): the file contains all tensors of \(network.name) \(prefixes.count) times, under "
          + "\(prefixes.map { "`\($0)`" }.joined(separator: " and ")); to select one, run "
          + "`heatsweep-pth-to-safetensors --prefix \(prefixes.last ?? "") weights.pth weights.safetensors`")
    }
    let names = Set(expectedTensors.map { prefix + $0.name })
    // Other networks can be a part of the model that the file belongs to.
    if network.isWholeModel, let other = Self.otherParameter(in: storedNames, than: names) {
      throw WeightsError(
        """
        \(name): these weights are for a different architecture: \(network.name) has no parameter "\(other)"; export \
        that model with `heatsweep-export-model`
        """)
    }
    let read = try Safetensors(data: data, name: name, isIncluded: names.contains).tensors
    let tensors = Dictionary(read.map { ($0.name, $0.tensor) }, uniquingKeysWith: { first, _ in first })
    var values: [String: Value] = [:]
    var problems: [String] = []
    for expected in expectedTensors {
      let name = prefix + expected.name
      if let tensor = tensors[name] {
        if tensor.shape.sizes != expected.fileSizes {
          problems.append("the tensor \"\(name)\" has shape \(tensor.shape), expected \(Shape(expected.fileSizes))")
        } else if !tensor.buffer.isFinite {
          problems.append("the tensor \"\(name)\" contains a value that is not finite")
        } else {
          values[expected.parameterName] = expected.toNetworkLayout(tensor).value
        }
      } else {
        problems.append("the tensor \"\(name)\" of \(network.name) is missing")
      }
    }
    guard problems.isEmpty else {
      let reported = problems.prefix(Self.maxReportedProblems).joined(separator: "; ")
      let omittedCount = problems.count - Self.maxReportedProblems
      let rest = omittedCount > 0 ? "; and \(omittedCount) more" : ""
      throw WeightsError("\(name): \(reported)\(rest)")
    }
    self.values = values
  }

  /// Returns the name of a parameter that a file has within the network's modules but that the network lacks, such as a
  /// weight of a squeeze-and-excitation layer; `nil` if there is none.
  private static func otherParameter(in storedNames: Set<String>, than names: Set<String>) -> String? {
    func modules(of name: String) -> [String] {
      name.indices.filter { name[$0] == "." }.map { String(name[..<$0]) }
    }

    // Modules that contain the whole network are left out.
    let known = Set(names.flatMap(modules)).filter { module in !names.allSatisfy { $0.hasPrefix(module + ".") } }
    return storedNames.subtracting(names).sorted().first { name in
      (name.hasSuffix(".weight") || name.hasSuffix(".bias")) && modules(of: name).contains(where: known.contains)
    }
  }

  private static let maxReportedProblems = 3
}

extension Network {
  /// The random initial weights depend only on the seed and the parameter's name.
  /// - Parameter lastLayer: the initializer of the layers that would start near zero: those that compute the logits.
  package func initialParameters(
    seed: UInt64, pretrained weights: PretrainedWeights? = nil, lastLayer: Initializer = .nearZero
  ) -> Parameters {
    Parameters(
      parameterDeclarations.map { declaration in
        if let value = weights?[declaration.name] {
          precondition(
            value.shape == declaration.shape, "the pretrained weights belong to another network than \(name)")
          return (declaration.name, Tensor(value.shape, value.buffer))
        }
        let parameterSeed = RandomGenerator.derive(seed, declaration.name)
        let isLast = declaration.initializer == .nearZero || weights?.removedKernels.contains(declaration.name) == true
        let initializer = isLast ? lastLayer : declaration.initializer
        return (declaration.name, Tensor(declaration.shape, initializer.sample(declaration.shape, seed: parameterSeed)))
      })
  }
}

/// A parameter of a network as it is stored in a weights file.
package struct StoredTensor {
  package let name: String
  package let parameterName: String
  let isInHead: Bool
  let usesPyTorchLayout: Bool

  /// Whether the parameter is the kernel of a dense layer or a convolution.
  let isKernel: Bool

  /// The sizes in PyTorch if the elements have the same order there.
  let storedSizes: [Int]?

  let shape: Shape

  /// The shape of the feature map that is flattened before the layer, if PyTorch flattens it in another order.
  let flattenedMapShape: Shape?

  /// The shape in the network, with the rows, columns and channels of a flattened map as separate axes.
  private var unflattenedSizes: [Int] {
    if shape.rank == 1 { return flattenedMapShape?.sizes ?? shape.sizes }
    guard isKernel, shape.rank == 2 else { return shape.sizes }
    return (flattenedMapShape?.sizes ?? [1, 1, shape[0]]) + [shape[1]]
  }

  package var fileSizes: [Int] {
    guard usesPyTorchLayout else { return shape.sizes }
    guard isKernel else { return storedSizes ?? shape.channelsFirst }
    // PyTorch's kernels are outputs x inputs x rows x columns, or outputs x inputs.
    return shape.rank == 4 ? [3, 2, 0, 1].map { shape[$0] } : shape.sizes.reversed()
  }

  /// Converts a tensor from the file's layout to the network's.
  package func toNetworkLayout(_ tensor: Tensor) -> Tensor {
    guard usesPyTorchLayout, let axes = fileAxes else { return tensor.reshaped(shape) }
    let networkAxes = axes.indices.map { axis in axes.firstIndex(of: axis) ?? axis }
    return tensor.reshaped(Shape(axes.map { unflattenedSizes[$0] })).permuted(networkAxes).reshaped(shape)
  }

  /// Converts a tensor from the network's layout to the file's.
  package func toFileLayout(_ tensor: Tensor) -> Tensor {
    guard usesPyTorchLayout, let axes = fileAxes else { return tensor.reshaped(Shape(fileSizes)) }
    return tensor.reshaped(Shape(unflattenedSizes)).permuted(axes).reshaped(Shape(fileSizes))
  }

  /// The axes of `unflattenedSizes` in PyTorch's order; `nil` if the order is the same.
  private var fileAxes: [Int]? {
    if isKernel { return [3, 2, 0, 1] }
    let rank = unflattenedSizes.count
    guard storedSizes == nil, rank >= 2 else { return nil }
    return [rank - 1] + Array(0..<rank - 1)
  }
}

extension Network {
  /// Returns all parameters except the head's, with the names and the layout of the library that a file comes from.
  /// Also returns the prefix of the names in the file, or several prefixes if the file has all tensors several times.
  func storedTensors(matching names: Set<String>) -> (tensors: [StoredTensor], prefixes: [String]) {
    let aliasCount = layers.map(\.aliases.count).max() ?? 0
    var schemes: [[StoredTensor]] = [
      storedTensors { layer, name in "\(layer.name)/\(name)" },
      // Keras, whose names depend on the version.
      storedTensors { layer, name in "\(layer.name)/\(name):0" },
      storedTensors { layer, name in "\(layer.name)/\(layer.name)/\(name):0" },
    ]
    for alias in -1..<aliasCount {
      schemes.append(pyTorchTensors(alias: alias))
    }
    var best = (tensors: schemes[0].filter { !$0.isInHead }, prefixes: [""], matchCount: 0)
    for scheme in schemes {
      let tensors = scheme.filter { !$0.isInHead }
      // Prefixes are taken from two tensors, so that they are also recognized if the first one is missing.
      var prefixes: Set<String> = [""]
      for tensor in tensors.prefix(2) {
        for name in names where name.hasSuffix(tensor.name) {
          prefixes.insert(String(name.dropLast(tensor.name.count)))
        }
      }
      for prefix in prefixes.sorted() where prefix.isEmpty || prefix.hasSuffix(".") || prefix.hasSuffix("/") {
        let matchCount = tensors.count { names.contains(prefix + $0.name) }
        if matchCount > best.matchCount {
          best = (tensors, [prefix], matchCount)
        } else if matchCount == tensors.count, matchCount == best.matchCount, !best.prefixes.contains(prefix) {
          best.prefixes.append(prefix)
        }
      }
    }
    return (best.tensors, best.prefixes)
  }

  /// - Parameter alias: the index of the alias to use for each layer that has it; -1 for none.
  package func pyTorchTensors(alias: Int = 0) -> [StoredTensor] {
    let names = [
      "kernel": "weight", "scale": "weight", "shift": "bias", "mean": "running_mean", "variance": "running_var",
    ]
    var usedNames: Set<String> = []
    return storedTensors(usesPyTorchLayout: true) { layer, name in
      let module = layer.aliases.indices.contains(alias) ? layer.aliases[alias] : layer.name
      // The parameters of the network itself, such as `pos_embed`, belong to no module.
      let storedName = (module.isEmpty ? "" : "\(module).") + (names[name] ?? name)
      // Imported layers can have the same alias, and a file holds only one tensor per name.
      return usedNames.insert(storedName).inserted ? storedName : "\(layer.name)/\(name)"
    }
  }

  private func storedTensors(
    usesPyTorchLayout: Bool = false, _ name: (_ layer: Layer, _ parameter: String) -> String
  ) -> [StoredTensor] {
    layers.indices.flatMap { index in
      let layer = layers[index]
      let flattened = flattenedMapShape(beforeLayer: index)
      return layer.localParameterDeclarations.map { declaration in
        // A bias belongs to the outputs of a dense layer, not to its flattened input.
        let isBias = layer.operation is Dense && declaration.shape.rank == 1
        return StoredTensor(
          name: name(layer, declaration.name), parameterName: "\(layer.name)/\(declaration.name)",
          isInHead: index >= headStartIndex, usesPyTorchLayout: usesPyTorchLayout,
          isKernel: declaration.name == "kernel",
          storedSizes: declaration.storedSizes, shape: declaration.shape, flattenedMapShape: isBias ? nil : flattened)
      }
    }
  }
}

extension Parameters {
  /// Returns a file that PyTorch's `load_state_dict` accepts.
  package func pyTorchSafetensors(of network: Network, metadata: [String: String] = [:]) -> Safetensors {
    Safetensors(
      tensors: network.pyTorchTensors().map { ($0.name, $0.toFileLayout(self[$0.parameterName])) }, metadata: metadata)
  }
}
