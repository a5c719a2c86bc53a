import Foundation
import ModelExchange
import Networks
import Studies
import TestKit
import Testing
import Training

extension EndToEndTests {
  /// The command `heatsweep model export`. `ModelExchangeTests` load the files with other tools.
  @Suite struct ModelExportTests {
    private let sandbox: StudySandbox
    private let key = "size-heatmap-00"

    init() throws {
      sandbox = try FinishedStudy.reference.get().sandbox()
    }

    private func start(_ arguments: String...) throws -> ProgramRun {
      try sandbox.start(["model", "export", "output"] + arguments)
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
      if format == "onnx" {
        // For `heatsweep predict`.
        let predictionMetadata = ONNXMetadata(written).properties.filter {
          [Classifier.preprocessingKey, Classifier.temperatureKey].contains($0.key)
        }
        #expect(predictionMetadata.count == 2)
        let size =
          "resized to 105 x 135 pixels as by Pillow's Image.resize with BILINEAR in mode F, "
          + "RGB to gray by 0.299 red + 0.587 green + 0.114 blue"
        let model = ONNXModel(
          network, parameters, classNames: ["NOR", "DCM", "HCM", "ARV"], preprocessing: "pixels / 127.5 - 1",
          metadata: ["study": "tiny", "trial": key, "size": size].merging(predictionMetadata) { own, _ in own })
        #expect(try model.encoded() == written)
      } else {
        let found = try Safetensors(data: written, name: file.path)
        let expected = parameters.pyTorchSafetensors(of: network)
        #expect(found.tensors.map(\.name) == expected.tensors.map(\.name))
        #expect(found.tensors.map(\.tensor.array) == expected.tensors.map(\.tensor.array))
        #expect(found.metadata["classes"] == #"["NOR","DCM","HCM","ARV"]"#)
        #expect(found.metadata["preprocessing"] == "pixels / 127.5 - 1")
        #expect(found.metadata["trial"] == key && found.metadata["model"] == "compact")
      }
    }

    @Test func `trial can be selected by its number`() throws {
      // The number in the column `trial` of results.csv.
      let number = try #require(try sandbox.results()[key]?["trial"])
      let run = try start("--trial", number)
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      #expect(run.output.hasSuffix("/tiny-\(key).onnx\n"))
    }

    @Test(arguments: [nil, "cce", "heatmap"]) func `best model is selected by its accuracy on validation images`(
      arm: String?
    ) throws {
      let models = try sandbox.results().values.filter {
        $0["experiment"] == "size" && (arm == nil || $0["arm"] == arm)
      }

      func rank(_ model: [String: String]) -> (Double, Double) {
        let accuracy = ["robust_validation_accuracy", "validation_accuracy"].lazy.compactMap {
          model[$0].flatMap(Double.init)
        }
        return (accuracy.first ?? 0, -(model["validation_loss"].flatMap(Double.init) ?? 0))
      }

      let best = try #require(models.max { rank($0) < rank($1) }?["trial_id"])
      let run = try sandbox.start(
        ["model", "export", "output", "--best", "--experiment", "size", "--output", "best.safetensors"]
          + (arm.map { ["--arm", $0] } ?? []))
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      #expect(run.errors.hasPrefix("\(best): robust validation accuracy "), "\(run.errors)")
      let file = sandbox.root.appending(path: "best.safetensors")
      #expect(try Safetensors(data: try Data(contentsOf: file), name: file.path).metadata["trial"] == best)
    }

    @Test func `best model must be unambiguous`() throws {
      try expectSingleLineError(
        try start("--best"), ["models of different experiments are not comparable", "--experiment: size, marker"])
      try expectSingleLineError(
        try start("--best", "--arm", "heatmaps"),
        ["has no arm 'heatmaps'; it has cce, heatmap; did you mean `heatmap`?"])
      for arguments in [["--best", "--trial", key], [], ["--trial", key, "--arm", "cce"]] {
        let run = try sandbox.start(["model", "export", "output"] + arguments)
        #expect(try run.waitForExit() == 64, "\(run.errors)")
      }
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
        ["models/\(key)/weights.safetensors: cannot read the file"])
      try expectSingleLineError(
        try sandbox.start(["model", "export", "nowhere", "--trial", key, "--format", "onnx"]),
        ["nowhere: no such directory"])
    }
  }
}
