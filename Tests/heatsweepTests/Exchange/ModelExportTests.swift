import Attribution
import Autodiff
import Foundation
import Kernels
import ModelExchange
import Models
import Networks
import Studies
import StudyRuns
import TestKit
import Testing
import Training

extension EndToEndTests {
  /// The command `heatsweep export`. `ModelExchangeTests` load the files with other tools.
  @Suite struct ModelExportTests {
    private let sandbox: StudySandbox
    private let key = "size-heatmap-00"

    init() throws {
      sandbox = try FinishedStudy.reference.get().sandbox()
    }

    private func start(_ arguments: String...) throws -> ProgramRun {
      try sandbox.start(["export", "output"] + arguments)
    }

    @Test(arguments: ["onnx", "safetensors"]) func `exported file contains the weights of the trial`(format: String)
      throws
    {
      let run = try start("--trial", key, "--format", format)
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      let file = sandbox.root.appending(path: "tiny-\(key).\(format)")
      #expect(run.output.hasSuffix("/tiny-\(key).\(format)\n"))
      let network = Network.compact
      let parameters = try network.parameters(contentsOf: sandbox.file("models/\(key)/weights.safetensors"))
      let written = try Data(contentsOf: file)
      let metadata: [String: String]
      if format == "onnx" {
        metadata = ONNXMetadata(written).properties
        let kernel = try ImportedNetwork(onnx: written, name: file.path).weights.values.first {
          $0.array == parameters["conv1/kernel"].array
        }
        #expect(kernel != nil)
      } else {
        let found = try Safetensors(data: written, name: file.path)
        let expected = parameters.pyTorchSafetensors(of: network)
        metadata = found.metadata
        #expect(found.tensors.map(\.name) == expected.tensors.map(\.name))
        // The calibration is part of the last layer's kernel and bias.
        #expect(zip(found.tensors, expected.tensors).count { $0.tensor.array != $1.tensor.array } == 2)
        #expect(metadata["model"] == "compact")
      }
      #expect(metadata["classes"] == #"["NOR","DCM","HCM","ARV"]"#)
      #expect(metadata["preprocessing"] == "pixels / 127.5 - 1" && metadata["trial"] == key)
      #expect(metadata["size"]?.hasPrefix("resized to 105 x 135 pixels as by Pillow's Image.resize") == true)
    }

    /// SiLU is exported as two operators. The patches are a slice of tokens, which the import does not copy.
    @Test(arguments: [["first"], ["patches"], ["first", "patches"]])
    func `exported model keeps its target layers`(targetLayers: [String]) throws {
      let preprocessing = try StudyDirectory(sandbox.output).trainedTrial(key).trial.experiment.source.preprocessing
      var features = Network(name: "tokens", inputShape: [105, 135, 1])
      try features.add("first", Convolution(filters: 4, window: Window(15, stride: 15)))
      try features.add("first.activation", Activation.silu)
      let pixels = try features.add("pixels", Reshaping([63, 4]))
      let token = try features.add("token", LearnedTensor(ConstantParameter(shape: [1, 4])))
      try features.add("tokens", Concatenation(axis: 0), [token, pixels])
      try features.add("bounded", Activation(.tanh))
      let patches = StridedView(offset: 4, sizes: [63, 4], strides: [4, 1])
      try features.add("patches", Rearrangement(patches, shape: [7, 9, 4]))
      try features.add("mean", AveragePool.global)
      features.attributionLayers = targetLayers
      let network = try features.poolingByRegions(regionCount: 1)
      let parameters = network.initialParameters(seed: 1, lastLayer: .heUniform)
      let original = Pipeline(preprocessing: preprocessing, models: [TrainedModel(network, parameters)])
      let file = try #require(try original.onnxModel(metadata: [:]))
      let imported = try Pipeline(onnx: file.encoded(), name: "model.onnx")

      func maps(of pipeline: Pipeline) -> [Float] {
        let fitted = pipeline.models[0].firstNetwork
        let outputs = fitted.network(TensorRecipe([1, 105, 135, 1], seed: 2).tensor, fitted.parameters)
        return HiResCAM().maps(of: outputs, classes: [0], isDifferentiable: false).flatMap(\.array)
      }

      #expect(relativeError(maps(of: imported), maps(of: original).map(Double.init)) < 1e-4)
    }

    @Test func `trial can be selected by its number`() throws {
      // The number in the column `trial` of results.csv.
      let number = try #require(try sandbox.results()[key]?["trial"])
      let run = try start("--trial", number)
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      #expect(run.output.hasSuffix("/tiny-\(key).onnx\n"))
    }

    /// The learning rates of the study are sampled, but it is no search, so that the report compares all models.
    @Test func `arm is exported with all of its included models`() throws {
      let models = try sandbox.results().values.filter { $0["experiment"] == "size" && $0["arm"] == "cce" }
      let included = models.filter { $0["included"] == "true" }.compactMap { $0["trial_id"] }.sorted()
      try sandbox.succeed("export", "output", "--experiment", "size", "--arm", "cce")
      let metadata = ONNXMetadata(try Data(contentsOf: sandbox.root.appending(path: "tiny-size-cce.onnx")))
      #expect(included.count > 1 && metadata.properties["trial"] == included.joined(separator: ", "))
    }

    @Test func `model must be unambiguous`() throws {
      try expectSingleLineError(
        try start(), ["models of different experiments are not comparable", "--experiment: size, marker"])
      try expectSingleLineError(
        try start("--arm", "heatmaps"), ["has no arm 'heatmaps'; it has cce, heatmap; did you mean `heatmap`?"])
      #expect(try start("--trial", key, "--arm", "cce").waitForExit() == 64)
    }

    @Test func `invalid export is a one-line error`() throws {
      try expectSingleLineError(
        try start("--trial", "size-heatmap-02", "--format", "onnx"),
        ["output: has no trial 'size-heatmap-02'", "did you mean `size-heatmap-0"])
      try expectSingleLineError(
        try start("--trial", key, "--format", "onnx", "--output", "nowhere/model.onnx"),
        ["nowhere/model.onnx: cannot create the file: No such file or directory"])
      let weights = sandbox.file("models/\(key)/weights.safetensors")
      try Data(try Data(contentsOf: weights).prefix(100)).write(to: weights)
      try expectSingleLineError(
        try start("--trial", key, "--format", "safetensors"),
        ["models/\(key)/weights.safetensors: invalid safetensors file"])
      try FileManager.default.removeItem(at: weights)
      try expectSingleLineError(
        try start("--trial", key, "--format", "safetensors"),
        ["models/\(key)/weights.safetensors: the model's file is missing"])
      try expectSingleLineError(
        try sandbox.start(["export", "nowhere", "--trial", key, "--format", "onnx"]),
        ["nowhere: no such file or directory"])
    }
  }
}
