import Autodiff
import Kernels
import Networks

/// Converts the operators of a file to layers if they depend on the images, and to constants otherwise. The file is
/// read as a function of one image. Operators that only rearrange elements become views of a layer's output, and a
/// layer that copies is added only if an operator needs another order: opposite transposes cost nothing.
struct ONNXImporter {
  let file: ONNXFile
  private(set) var network: Network

  /// The operators, whose attributes change if an operator is merged into the next one.
  var operators: [ONNXFile.Operator]

  /// The number of images that the file was exported for, or 1 if it can be any.
  let batch: Int

  /// The values computed so far, by their names in the file.
  private(set) var values: [String: Value]

  /// The indices of the operators that use a value.
  private(set) var consumers: [String: [Int]] = [:]

  /// Operators that were merged into an earlier one. Their output is the earlier one's.
  var mergedOperators: Set<Int> = []

  /// The sizes of values for images of the file's own size; `nil` if the images have this size.
  let originalSizes: [String: [Int]]?

  /// The number of elements that further constants may have in all. Without it, a small file could fill the memory.
  private var remainingConstantCount: Int

  private let layerNames: LayerNames
  private var usedNames: Set<String> = []

  /// Weights by parameter name, in PyTorch's layout.
  private var storedWeights: [String: Tensor] = [:]

  var hasWeights: Bool { !storedWeights.isEmpty }

  /// Other parameters by name, in the network's layout.
  private var constants: [String: Tensor] = [:]

  /// The softmax or sigmoid with which the file ends, and which the network lacks; `nil` for none.
  private(set) var finalActivation: OutputActivation?

  private var copies: [Copy: Int] = [:]

  private struct Copy: Hashable {
    let layer: Int
    let view: StridedView
    let shape: [Int]
  }

  enum Value {
    case layer(LayerView)
    case constant(ImportedConstant)

    var layerView: LayerView? {
      guard case .layer(let view) = self else { return nil }
      return view
    }

    var importedConstant: ImportedConstant? {
      guard case .constant(let constant) = self else { return nil }
      return constant
    }
  }

  /// - Parameter inputShape: the shape of the images; `nil` for the shape in the file.
  init(_ file: ONNXFile, name: String, inputShape: Shape?) throws {
    self.file = file
    operators = GELUPattern.replaced(in: file)
    let inputs = file.inputs
    guard inputs.count == 1 else {
      throw NetworkError("expected one input, the images, found \(inputs.isEmpty ? "none" : "\(inputs.count)")")
    }
    let sizes = file.imageSizes
    let fileShape = sizes.allSatisfy { (1...1 << 16).contains($0) } ? Shape(channelsFirst: sizes) : nil
    guard let shape = inputShape ?? fileShape, shape.rank > 0 else {
      throw NetworkError("the input `\(inputs[0].name)` has dynamic sizes: \(sizes)")
    }
    guard shape.sizes.allSatisfy({ $0 > 0 }), shape.sizes.productAsDouble <= Self.maxElementCount else {
      throw NetworkError("the input `\(inputs[0].name)` is too large: \(shape)")
    }
    if shape.rank == 3, sizes.count == 3, sizes[0] > 0, sizes[0] != shape[2] {
      throw NetworkError("expected images of \(sizes[0]) channels, found \(shape[2])")
    }
    batch = max(1, inputs[0].sizes.first ?? 1)
    let storedConstants = file.operators.compactMap(\.constant) + file.constants.values
    remainingConstantCount = Int(Self.maxElementCount) + 16 * storedConstants.reduce(0) { $0 + $1.count }
    layerNames = LayerNames(file)
    network = Network(name: name, inputShape: shape)
    values = [:]
    for (initializer, constant) in file.constants {
      values[initializer] = .constant(ImportedConstant(constant, initializer: initializer))
    }
    var images = LayerView(shape, layer: Network.imagesIndex)
    if file.hasChannelsLast { images.view = images.view.transposed([0, 2, 3, 1]) }
    values[inputs[0].name] = .layer(images)
    consumers = operators.consumers
    let isAdapted = fileShape != nil && fileShape != shape && operators.contains(where: Self.isEmptyPooling)
    if isAdapted, var original = try? ONNXImporter(file, name: name, inputShape: fileShape) {
      // An error is reported for the requested size, if it also occurs there.
      _ = try? original.importLayers()
      originalSizes = original.values.compactMapValues { $0.layerView?.sizes }
    } else {
      originalSizes = nil
    }
  }

  /// Creates an importer that evaluates a single operator, with a constant instead of the images.
  init(evaluating op: ONNXFile.Operator, _ inputs: [ImportedConstant?], in other: ONNXImporter) {
    file = other.file
    operators = [op]
    batch = 1
    remainingConstantCount = other.remainingConstantCount
    originalSizes = nil
    layerNames = other.layerNames
    let sizes = inputs.first??.constant.sizes ?? []
    network = Network(name: "constant", inputShape: Shape(sizes.isEmpty ? [1] : sizes))
    values = [:]
    for (name, input) in zip(op.inputs, inputs) {
      if let input { values[name] = .constant(input) }
    }
    if let first = op.inputs.first {
      values[first] = .layer(LayerView(layer: Network.imagesIndex, view: StridedView(contiguous: sizes)))
    }
  }

  private static let finalActivations: [String: OutputActivation] = [
    "Softmax": .softmax, "LogSoftmax": .softmax, "Sigmoid": .sigmoid,
  ]

  private static let valuePreservingOperators = ["Cast", "Flatten", "Identity", "Reshape", "Squeeze", "Unsqueeze"]

  /// Imports all operators that the output depends on, since files can have more outputs.
  private mutating func importLayers() throws {
    let producers = operators.producers
    // Skips a final softmax or sigmoid, which are part of the loss here. Operators that keep its values can follow it.
    var output = file.output
    var name = file.output
    var end = operators.count
    while let index = producers[name], index < end, let input = operators[index].inputs.first {
      let opType = operators[index].opType
      // An earlier activation changes the probabilities, unless it only shifts the inputs of a softmax.
      let canSkip = finalActivation == nil || (finalActivation == .softmax && opType == "LogSoftmax")
      let activation = canSkip ? Self.finalActivations[opType] : nil
      guard activation != nil || Self.valuePreservingOperators.contains(opType) else { break }
      name = input
      end = index
      if let activation { (output, finalActivation) = (input, activation) }
    }
    var needed: Set<Int> = []
    var pending: [String] = [output]
    while let name = pending.popLast() {
      guard let producer = producers[name], needed.insert(producer).inserted else { continue }
      pending += operators[producer].inputs
    }
    for index in needed.sorted() {
      try importOperator(index)
    }
    guard case .layer(let logits)? = values[output] else {
      throw NetworkError("the output `\(output)` does not depend on the images")
    }
    // The logits are a vector, and the output of the last layer.
    let last = try layer(of: logits, shape: [logits.count], for: "logits")
    if last < 0 || last < network.layers.count - 1 { _ = try add("logits", Reshaping([logits.count]), [last]) }
  }

  mutating func importNetwork() throws -> (Network, [String: Tensor]) {
    try importLayers()
    if let error = network.parameterNameError { throw NetworkError(error) }
    let finished = try network.flatteningChannelsLast()
    return (finished, try convertedWeights(for: finished))
  }

  /// Evaluates the operator of an importer that was created for it. Its first input is x.
  mutating func evaluate(_ x: ImportedConstant) throws -> [ONNXConstant] {
    try importOperator(0)
    try network.requireMemory(imageCount: 1)
    let input = Tensor(network.inputShape, x.constant.asFloats.floats).reshaped(Shape([1] + network.inputShape.sizes))
    let weights = try convertedWeights(for: network)
    let parameters = network.initialParameters(seed: 0, pretrained: PretrainedWeights(weights))
    return try operators[0].outputs.filter { !$0.isEmpty }.prefix(1).map { name in
      guard case .layer(let result)? = values[name] else { throw NetworkError("the result is not a tensor") }
      let output = result.layer < 0 ? input : network.lastOutput(input, parameters)
      return try ONNXConstant(sizes: [output.shape.count], floats: output.array).elements(of: result.view)
        .with(sizes: result.sizes)
    }
  }

  private mutating func importOperator(_ index: Int) throws {
    let op = operators[index]
    let title =
      op.name.isEmpty ? "the \(op.opType) with output `\(op.outputs.first ?? "")`" : "`\(op.name)` (\(op.opType))"
    do {
      let inputs = try op.inputs.map { name -> Value? in
        guard name.isEmpty || values[name] != nil else { throw NetworkError("the input `\(name)` is not defined") }
        return values[name]
      }
      let outputs: [Value]
      if mergedOperators.contains(index) {
        let rank = inputs.compactMap { $0?.importedConstant?.constant.sizes.count }.max() ?? 0
        outputs = inputs.compactMap { $0?.layerView }.map { .layer($0.broadcast(toRank: rank)) }
      } else if let constants = try constantOutputs(of: op, inputs) {
        outputs = constants.map { .constant($0) }
      } else {
        outputs = try layerOutputs(of: op, inputs).map { .layer($0) }
      }
      for (name, value) in zip(op.outputs, outputs) where !name.isEmpty {
        try check(value)
        values[name] = value
      }
    } catch let error as NetworkError {
      throw NetworkError("\(title): \(error)")
    }
  }

  /// The maximum number of elements of an input or output, as for the layers of a network.
  private static let maxElementCount = 0x1p28

  /// Checks an operator's output, so that later operators can multiply its sizes, and index its elements.
  private mutating func check(_ value: Value) throws {
    switch value {
    case .layer(let view):
      guard view.sizes.productAsDouble <= Self.maxElementCount else { throw NetworkError("the output is too large") }
    case .constant(let imported):
      let constant = imported.constant
      guard Double(constant.count) == constant.sizes.productAsDouble else {
        throw NetworkError("the operator is not supported for constants of this type")
      }
      if constant.count == 0 { _ = try ConstantFolding.checked(constant.sizes) }
      remainingConstantCount -= constant.count
      guard remainingConstantCount >= 0 else { throw NetworkError("the computed constants are too large") }
    }
  }

  /// The outputs of an operator that does not depend on the images; `nil` for other operators.
  private func constantOutputs(of op: ONNXFile.Operator, _ inputs: [Value?]) throws -> [ImportedConstant]? {
    if let value = inputs.first??.layerView, op.opType == "Shape" || op.opType == "Size" {
      return [ImportedConstant(ConstantFolding.shape(of: value.sizes, op))]
    }
    guard !inputs.contains(where: { $0?.layerView != nil }) else { return nil }
    let constants = inputs.map { $0?.importedConstant }
    if let results = try ConstantFolding.evaluate(op, constants.map { $0?.constant }) {
      return results.map { ImportedConstant($0, from: op, constants) }
    }
    // Other functions of weights are computed by the layers that would compute them for images.
    guard let first = constants.first ?? nil, !first.constant.floats.isEmpty else {
      throw NetworkError("the operator is not supported for constants")
    }
    var importer = ONNXImporter(evaluating: op, constants, in: self)
    return try importer.evaluate(first).map { ImportedConstant($0, from: op, constants) }
  }

  /// Whether an operator is an average over single pixels. PyTorch exports adaptive pooling in this way if its output
  /// has the size of its input.
  static func isEmptyPooling(_ op: ONNXFile.Operator) -> Bool {
    op.opType == "AveragePool" && op.attributes["kernel_shape"] == .integers([1, 1])
      && [nil, .integers([1, 1])].contains(op.attributes["strides"])
  }

  /// The only operator that uses a value, and its index; `nil` if there are several.
  func soleConsumer(of name: String?) -> (index: Int, op: ONNXFile.Operator)? {
    guard let name, let users = consumers[name], users.count == 1, name != file.output else { return nil }
    return (users[0], operators[users[0]])
  }
}

extension ONNXImporter {
  func shape(of layer: Int) -> Shape {
    layer < 0 ? network.inputShape : network.layers[layer].shape
  }

  /// - Parameter weights: the weights in PyTorch's layout, whereas `constants` are in the layer's layout.
  mutating func add(
    _ name: String, _ operation: some LayerOperation, _ inputs: [Int], weights: [String: Tensor] = [:],
    constants: [String: Tensor] = [:], aliases: [String] = []
  ) throws -> Int {
    var unique = name
    var number = 1
    while !usedNames.insert(unique).inserted {
      number += 1
      unique = "\(name)_\(number)"
    }
    let index = try network.add(unique, operation, inputs, aliases: aliases)
    for (parameter, tensor) in weights {
      storedWeights["\(unique)/\(parameter)"] = tensor
    }
    for (parameter, tensor) in constants {
      self.constants["\(unique)/\(parameter)"] = tensor
    }
    return index
  }

  func name(of op: ONNXFile.Operator) -> String {
    layerNames.name(of: op)
  }

  /// Returns a layer whose output has the given axes of a value.
  mutating func layer(of value: LayerView, axes: [Int], for op: ONNXFile.Operator) throws -> Int {
    guard axes.allSatisfy(value.view.sizes.indices.contains) else { throw NetworkError("the input has no axes") }
    let transposed = value.with(view: value.view.transposed(axes))
    return try layer(of: transposed, shape: axes.map { value.sizes[$0] }, for: name(of: op))
  }

  /// Returns a layer whose output consists of the elements of a view in order, for the layer named `consumer`.
  mutating func layer(of value: LayerView, shape: [Int], for consumer: String) throws -> Int {
    let view = value.view
    let source = self.shape(of: value.layer)
    if view.isContiguous, view.count == source.count, source.sizes == shape { return value.layer }
    let copy = Copy(layer: value.layer, view: view, shape: shape)
    if let index = copies[copy] { return index }
    let name = value.name ?? "\(consumer).input"
    let index: Int
    if view.isContiguous, view.count == source.count {
      // A dense layer expects channels-first order after an image that is flattened. Here, the elements are in order
      // already.
      let isFlattened = shape.count == 1 && source.rank == 3 && source[0] * source[1] > 1
      let layer = isFlattened ? try add("\(name).rows", Reshaping([1, 1, view.count]), [value.layer]) : value.layer
      index = try add(name, Reshaping(shape), [layer])
    } else if shape.count == 1, source.rank == 3, view.isChannelsFirst(source) {
      // The layer reshapes instead of transposing, so that `flatteningChannelsLast` can avoid the transpose.
      index = try add(name, Reshaping(shape, isChannelsFirst: true), [value.layer])
    } else {
      let axes = view.sizes.indices.filter { view.sizes[$0] > 1 }
      index = try add(name, Rearrangement(view.transposed(axes), shape: shape), [value.layer])
    }
    copies[copy] = index
    return index
  }

  fileprivate func convertedWeights(for network: Network) throws -> [String: Tensor] {
    var result = constants
    for stored in network.pyTorchTensors(alias: -1) where result[stored.parameterName] == nil {
      guard let tensor = storedWeights[stored.parameterName], tensor.shape.count == stored.fileSizes.reduce(1, *) else {
        // A normalization without a shift keeps the initial shift, zero.
        guard stored.parameterName.hasSuffix("/shift"), storedWeights[stored.parameterName] == nil else {
          throw NetworkError(
            "the constants of `\(stored.parameterName)` do not have the expected sizes \(stored.fileSizes)")
        }
        continue
      }
      result[stored.parameterName] = stored.toNetworkLayout(tensor.reshaped(Shape(stored.fileSizes)))
    }
    return result
  }
}
