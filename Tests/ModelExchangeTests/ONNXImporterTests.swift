import Attribution
import Autodiff
import Files
import Foundation
import Kernels
import ModelExchange
import Networks
import Randomness
import SwiftProtobuf
import TestKit
import Testing

/// Imports ONNX files: exported by heatsweep, exported by PyTorch, and damaged.
@Suite struct ONNXImporterTests {
  private func file(_ sample: ExchangeSample) throws -> Data {
    try PlainONNXFile(sample.network, sample.parameters, classNames: sample.classes).encoded()
  }

  /// Studies store the digest of a file whose external weights were inserted, which encodes it again.
  @Test func `fields that are not generated keep their bytes`() throws {
    // From the package onnx: a model with a local function, and metadata of the graph and of the model.
    let text = "CA46GgoMCgF4EgF5IgFGOgFkEgFnggEGCgFhEgFiQgIQHXIGCgFrEgF2ygEaCgFGIgF4KgF5OgwKAXgSAXkiBFJlbHVSAWQ="
    let file = try #require(Data(base64Encoded: text))
    #expect(try Onnx_ModelProto(serializedBytes: file).serializedData() == file)
  }

  /// Runs some training steps with a heatmap loss.
  private func train(_ network: Network, _ start: Parameters, steps: Int = 2) -> (losses: [Float], Parameters) {
    var parameters = start
    var optimizer = Adam()
    var losses: [Float] = []
    let names = network.trainableParameterNames
    let objective = Objective(
      classification: CrossEntropy(),
      terms: [.init(MapFunctionLoss(EnergyLoss(), method: HiResCAM()), weight: 1)])
    for step in 0..<steps {
      let tracked = parameters.requiringGradients(for: names)
      let images = TensorRecipe([3] + network.inputShape.sizes, seed: 7 + step).tensor
      let outputs = network(images, tracked, training: TrainingMode(seed: UInt64(step)))
      let batch = TrainingBatch(outputs, classes: [0, 1, 2]) { geometry in
        TensorRecipe([3, geometry.rows.cellCount, geometry.columns.cellCount], seed: 9, scale: 0.5, shift: 0.5).tensor
      }
      let loss = objective(batch)
      let gradients = gradient(of: loss, wrt: names.map { tracked[$0] }, isDifferentiable: false)
      optimizer.update(&parameters, gradients: zip(names, gradients).map { ($0, $1) }, learningRate: 1e-3)
      for (name, value) in outputs.runningStatistics {
        parameters[name] = value
      }
      losses.append(loss.scalar)
    }
    return (losses, parameters)
  }

  @Test(arguments: ["compact", "resnet18", "densenet121", "efficientnet_b0", "mobilenet_v2"])
  func `exported and imported networks train identically`(name: String) throws {
    let sample = try ExchangeSample(.builtIn(name, height: 64, width: 80, classCount: 3))
    let read = try ImportedNetwork(onnx: file(sample), name: "file")
    #expect(read.network.inputShape == sample.network.inputShape && read.network.classCount == 3)
    #expect(read.network.attributionLayers == sample.network.attributionLayers)
    let parameters = read.network.initialParameters(seed: 5, pretrained: PretrainedWeights(read.weights))
    #expect(parameters.names == sample.parameters.names)
    let (losses, trained) = train(sample.network, sample.parameters)
    let (importedLosses, importedTrained) = train(read.network, parameters)
    #expect(losses == importedLosses && losses.allSatisfy(\.isFinite))
    #expect(trained.names.filter { trained[$0].array != importedTrained[$0].array } == [])
  }

  @Test func `last layer is replaced for another number of classes`() throws {
    let sample = try ExchangeSample(.builtIn("resnet18", height: 64, width: 64, classCount: 3))
    let network = try ImportedNetwork(onnx: file(sample), name: "file").network.replacingClassifier(classCount: 5)
    #expect(network.classCount == 5 && network.parameterDeclarations.last?.shape == [5])
  }

  /// Returns a file whose input is `images`, and whose output is that of the last operator.
  private func file(operators: [Onnx_NodeProto], constant: Onnx_TensorProto) throws -> Data {
    var model = Onnx_ModelProto()
    model.graph.node = operators
    model.graph.initializer = [constant]
    model.graph.input = [.with { $0.name = "images" }]
    model.graph.output = (operators.last?.output ?? []).map { name in .with { $0.name = name } }
    return try model.serializedData()
  }

  private func outputs(of network: Network, _ weights: [String: Tensor], for images: Tensor) -> Tensor {
    network.lastOutput(images, network.initialParameters(seed: 0, pretrained: PretrainedWeights(weights)))
  }

  @Test(arguments: [("GlobalAveragePool", [3, 4]), ("AveragePool", [3, 4]), ("MaxPool", [6, 7])])
  func `tokens are pooled along one axis`(opType: String, expected: [Int]) throws {
    let sizes = Onnx_TensorProto(name: "sizes", sizes: [3], type: .int8, bytes: Data([1, 2, 4]))
    let reshape = Onnx_NodeProto("Reshape", name: "", inputs: ["images", "sizes"], output: "tokens")
    let window = opType.hasPrefix("Global") ? [] : [Onnx_AttributeProto(name: "kernel_shape", value: .integers([4]))]
    let pool = Onnx_NodeProto(opType, name: "", inputs: ["tokens"], output: "pooled", attributes: window)
    let data = try file(operators: [reshape, pool], constant: sizes)
    let read = try ImportedNetwork(onnx: data, name: "file", inputShape: [2, 2, 2])
    let images = Tensor([1, 2, 2, 2], (0..<8).map { Float($0) })
    #expect(outputs(of: read.network, read.weights, for: images).array == expected.map { Float($0) })
  }

  @Test(arguments: [Arithmetic.Function.divide, .multiply, .add, .maximum], [false, true])
  func `single output keeps its probability, whatever follows the classifier`(
    function: Arithmetic.Function, isProbability: Bool
  ) throws {
    var network = Network(name: "one", inputShape: [8, 8, 3])
    try network.add("filter", Convolution(filters: 4, window: Window(3)))
    try network.add("relu", Activation.relu)
    try network.add("mean", AveragePool.global)
    try network.add("flatten", Reshaping([4]))
    try network.add("single", Dense(1))
    let squashing = Activation(function == .multiply ? .hardSigmoid(alpha: 0.2, beta: 0.5) : .sigmoid)
    if isProbability { try network.add("sigmoid", squashing) }
    try network.add("tail", Arithmetic(function, constant: ConstantParameter(shape: [1])))
    var parameters = network.initialParameters(seed: 1)
    parameters["single/kernel"] = Tensor([4, 1], [-0.5, -0.2, -0.3, -0.4])
    parameters["tail/constant"] = Tensor([1], [function == .divide ? 1.5 : 0.25])
    let data = try PlainONNXFile(network, parameters, classNames: ["a"]).encoded()
    let read = try ImportedNetwork(onnx: data, name: "file")
    try #require(read.hasSingleOutput && read.seemsToOutputProbabilities == isProbability)
    let images = TensorRecipe([3, 8, 8, 3], seed: 7).tensor
    let single = network.lastOutput(images, parameters)
    let activation: OutputActivation = isProbability ? .identity : .sigmoid
    let found = softmax(outputs(of: try activation.logits(of: read).0, read.weights, for: images)).sliced(1..<2)
    #expect(relativeError(found.array, (isProbability ? single : sigmoid(single)).array.map(Double.init)) < 1e-5)
  }

  @Test func `exported file reverses the channels itself`() throws {
    let layers = ["conv 3x3x4", "global average", "dense 2"]
    var network = try Network.sequential("caffe", inputShape: [8, 8, 3], layers: layers)
    network.inputNormalization = .caffe
    let parameters = network.initialParameters(seed: 1)
    let data = try PlainONNXFile(network, parameters, classNames: ["a", "b"]).encoded()
    let read = try ImportedNetwork(onnx: data, name: "file")
    let images = TensorRecipe([3, 8, 8, 3], seed: 7).tensor
    let expected = network(images, parameters).logits.array.map(Double.init)
    #expect(relativeError(outputs(of: read.network, read.weights, for: images).array, expected) < 1e-5)
  }

  @Test func `8-bit integers are read as signed`() throws {
    // Reshapes images to the sizes 0 (the batch) and -1 (all elements).
    let sizes = Onnx_TensorProto(name: "sizes", sizes: [2], type: .int8, bytes: Data([0, 0xFF]))
    let reshape = Onnx_NodeProto("Reshape", name: "", inputs: ["images", "sizes"], output: "flat")
    let data = try file(operators: [reshape], constant: sizes)
    let read = try ImportedNetwork(onnx: data, name: "file", inputShape: [4, 5, 3])
    #expect(read.network.layers.last?.shape == [60])
  }

  @Test(arguments: [
    ("ConstantOfShape", ["sizes"]), ("Tile", ["images", "sizes"]), ("Expand", ["images", "sizes"]),
    ("Reshape", ["images", "sizes"]),
  ])
  func `huge sizes are an error, even if another one is zero`(opType: String, inputs: [String]) throws {
    let sizes = [1 << 28, 1 << 28, 1 << 28, 0].withUnsafeBytes { Data($0) }
    let constant = Onnx_TensorProto(name: "sizes", sizes: [4], type: .int64, bytes: sizes)
    let allowsZero = Onnx_AttributeProto(name: "allowzero", value: .integer(1))
    let op = Onnx_NodeProto(opType, name: "", inputs: inputs, output: "result", attributes: [allowsZero])
    let sum = Onnx_NodeProto("Add", name: "", inputs: ["images", "result"], output: "sum")
    let data = try file(operators: [op, sum], constant: constant)
    #expect(throws: NetworkError.self) {
      try ImportedNetwork(onnx: data, name: "file", inputShape: [4, 5, 3])
    }
  }

  @Test func `empty tensor of huge sizes is an error`() throws {
    let tensor = Onnx_TensorProto(name: "empty", sizes: [0, 1 << 40, 1 << 40], type: .float, bytes: Data())
    let data = try file(operators: [], constant: tensor)
    let error = #expect(throws: NetworkError.self) { try ImportedNetwork(onnx: data, name: "file") }
    #expect(error?.description.contains("`empty`") == true)
  }

  /// No file crashes the program.
  @Test func `damaged files are imported or rejected with an error`() throws {
    let sample = try ExchangeSample(TinyNetwork.sequential([[2], [3]], [12, 10, 1], 4, 3))
    let data = try file(sample)
    for count in stride(from: 0, to: data.count, by: 97) {
      #expect(throws: NetworkError.self) { try ImportedNetwork(onnx: data.prefix(count), name: "cut") }
    }
    var random = RandomGenerator(seed: 1)
    var refused = 0
    let count = isThorough ? 3000 : 750
    for _ in 0..<count {
      var damaged = data
      for _ in 0..<1 + random.uniform(below: 4) {
        damaged[random.uniform(below: damaged.count)] = UInt8(truncatingIfNeeded: random.next())
      }
      do {
        _ = try ImportedNetwork(onnx: damaged, name: "damaged")
      } catch let error as NetworkError {
        refused += 1
        #expect(error.description.hasPrefix("damaged: ") && !error.description.contains("\n"))
      }
    }
    #expect(refused > count / 30)
  }
}

private let python = Python.withModules("numpy", "onnx", "safetensors", "torch")

/// Files from PyTorch's exporter, in which shapes are computed by operators.
@Suite(.integration(if: python != nil, "requires Python with numpy, onnx, safetensors and torch"))
struct PyTorchExportTests {
  struct Outcome: Decodable {
    let refused: String
  }

  @Test func `module exported by PyTorch is imported`() throws {
    let directory = FileManager.default.temporaryDirectory.appending(path: "export-\(UUID().uuidString)")
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
    defer { try? FileManager.default.removeItem(at: directory) }
    let script = try #require(Bundle.module.url(forResource: "Python/export_module", withExtension: "py"))
    let outcome = try #require(python).run([script.path, directory.path])
    try #require(outcome.status == 0, "\(outcome.errors)")
    let data = try Safetensors(contentsOf: directory.appending(path: "data.safetensors"))
    let read = try ImportedNetwork(
      onnx: Data(contentsOf: directory.appending(path: "module.onnx")), name: "module", inputShape: [20, 24, 3])
    let parameters = read.network.initialParameters(seed: 1, pretrained: PretrainedWeights(read.weights))
    let images = try #require(data["images"])
    let logits = read.network(images.permuted([0, 2, 3, 1]), parameters).logits
    let expected = try #require(data["logits"])
    #expect(relativeError(logits.array, expected.array.map(Double.init)) < 1e-5)
    // Layers have the names of the modules. PyTorch merged the normalization into the first convolution.
    #expect(read.network.availableAttributionLayers.prefix(2) == ["stem.0", "depthwise"])

    let error = #expect(throws: NetworkError.self) {
      try ImportedNetwork(onnx: Data(contentsOf: directory.appending(path: "unknown.onnx")), name: "unknown")
    }
    let text = error?.description ?? ""
    #expect(
      text.contains(
        "(Sin): the operator is not supported; supported operators: Abs, Add, AveragePool, BatchNormalization, Cast"),
      "\(text)")
  }
}
