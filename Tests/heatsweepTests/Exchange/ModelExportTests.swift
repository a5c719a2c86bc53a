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
        let kernel = try #require(parameters.pyTorchSafetensors(of: network).tensors.first?.tensor)
        #expect(written.range(of: kernel.array.withUnsafeBytes { Data($0) }) != nil)
        #expect(metadata["preprocessing"] == nil)
      } else {
        let found = try Safetensors(data: written, name: file.path)
        let expected = parameters.pyTorchSafetensors(of: network)
        metadata = found.metadata
        #expect(found.tensors.map(\.name) == expected.tensors.map(\.name))
        // The calibration is part of the last layer's kernel and bias.
        #expect(zip(found.tensors, expected.tensors).count { $0.tensor.array != $1.tensor.array } == 2)
        #expect(metadata["model"] == "compact" && metadata["intensities"] == "from 0.0 to 255.0")
        #expect(metadata["size"]?.hasPrefix("resized to 105 x 135 pixels as by Pillow's Image.resize") == true)
      }
      #expect(metadata["classes"] == #"["NOR","DCM","HCM","ARV"]"# && metadata["trial"] == key)
    }

    private func writeStudy(model: String) throws -> URL {
      let text = """
        {name: further, model: \(model), images: {training: 8, validation: 4, test: 4}, epochs: 1, trials_per_arm: 1,
         experiments: [{name: size, scenario: size, arms: [{name: plain}]}]}
        """
      try sandbox.write(text, to: "further.yaml")
      return sandbox.root.appending(path: "further.yaml")
    }

    @Test func `own ONNX file is refused, and the error names the other format`() throws {
      try sandbox.succeed("export", "output", "--trial", key, "--output", "own.onnx")
      _ = try writeStudy(model: "{onnx: own.onnx}")
      for command in [["predict", "own.onnx", "."], ["layers", "own.onnx"], ["check", "further.yaml"]] {
        try expectSingleLineError(try sandbox.start(command), ["own.onnx: ", "export it with --format heatsweep"])
      }
    }

    @Test func `study starts from all weights of an exported ensemble`() throws {
      try sandbox.succeed("export", "output", "--experiment", "size", "--arm", "cce", "--output", "own.heatsweep")
      #expect(try sandbox.succeed("layers", "own.heatsweep").output.contains("conv1"))
      let exported = try #require(try Pipeline(contentsOf: sandbox.root.appending(path: "own.heatsweep")).meanNetwork())
      let experiment = try StudyFile.load(path: writeStudy(model: "own.heatsweep").path).study.experiments[0]
      let arm = experiment.arms[0]
      let network = try arm.settings.backbone(for: experiment.source.format)
      let parameters = network.initialParameters(
        seed: 1, pretrained: try #require(arm.settings.weights).read(for: network))
      let images = TensorRecipe([2, 105, 135, 1], seed: 2).tensor
      #expect(network(images, parameters).logits.array == exported.network(images, exported.parameters).logits.array)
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
      var flipped = try Data(contentsOf: weights)
      flipped[flipped.count - 4] ^= 1
      let otherKey = try #require(TinyStudy.keys.first { $0 != key })
      let other = try Data(contentsOf: sandbox.file("models/\(otherKey)/weights.safetensors"))
      for damaged in [flipped, other, other.prefix(100)] {
        try damaged.write(to: weights)
        try expectSingleLineError(
          try start("--trial", key, "--format", "safetensors"),
          ["models/\(key)/weights.safetensors: the file is damaged", "--retry \(key)"])
      }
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
