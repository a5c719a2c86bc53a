import Autodiff
import Foundation
import Kernels
import ModelExchange
import Networks
import TestKit
import Testing

private let python = Python.withModules("onnx", "safetensors", "torch")

/// `scripts/export-model` and `scripts/pth-to-safetensors`, with a model of the user's own.
@Suite(.integration(if: python != nil, "requires Python with onnx, safetensors and torch"))
final class ExportScriptTests {
  private let directory = FileManager.default.temporaryDirectory.appending(path: "script-\(UUID().uuidString)")

  init() throws {
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
    let module = try #require(Bundle.module.url(forResource: "Python/export_script", withExtension: "py"))
    try FileManager.default.copyItem(at: module, to: directory.appending(path: "export_script.py"))
  }

  deinit {
    try? FileManager.default.removeItem(at: directory)
  }

  private func run(_ script: String, _ arguments: String...) throws -> Python.Outcome {
    try #require(python).run([script] + arguments, in: directory)
  }

  private func runScript(_ name: String, _ arguments: String...) throws -> Python.Outcome {
    try #require(python).run([repositoryRoot.appending(path: "scripts/\(name)").path] + arguments, in: directory)
  }

  private func data(_ name: String) throws -> Data {
    try Data(contentsOf: directory.appending(path: name))
  }

  @Test func `exported model keeps its normalization layers, weights and preprocessing`() throws {
    let preparation = try run("export_script.py")
    try #require(preparation.status == 0, "\(preparation.errors)")
    let export = try runScript(
      "export-model", "export_script:model", "model.onnx", "--weights", "weights.pth", "--size", "24", "--mean", "0.5",
      "0.25", "0.125", "--std", "0.25", "0.5", "0.125")
    try #require(export.status == 0, "\(export.errors)")

    let metadata = ONNXMetadata(try data("model.onnx"))
    #expect(metadata.foldedNormalizationCount == 0 && metadata.properties["input_size"] == "[3, 24, 24]")
    #expect(ONNXMetadata(try data("folded.onnx")).foldedNormalizationCount == 2)

    let imported = try ImportedNetwork(onnx: data("model.onnx"), name: "model", inputShape: [20, 24, 3])
    var network = imported.network
    #expect(network.layers.count { $0.operation is BatchNormalization } == 2)
    network.inputNormalization = InputNormalization(metadata: metadata.properties)
    let parameters = network.initialParameters(seed: 1, pretrained: PretrainedWeights(imported.weights))
    let expected = try Safetensors(data: data("data.safetensors"), name: "data")
    let images = try #require(expected["images"])
    let logits = network(images.permuted([0, 2, 3, 1]), parameters).logits
    #expect(relativeError(logits.array, try #require(expected["logits"]).array.map(Double.init)) < 1e-5)

    // The converter removes the wrapper, and a prefix on request.
    let conversion = try runScript(
      "pth-to-safetensors", "--prefix", "state_dict.module.", "weights.pth", "weights.safetensors")
    try #require(conversion.status == 0, "\(conversion.errors)")
    let names = try Safetensors(data: data("weights.safetensors"), name: "weights").tensors.map(\.name)
    #expect(names.contains("0.weight") && names.contains("8.bias") && !names.contains { $0.contains("module") })
  }

  /// The model is in a folder with the layout of Hugging Face's cache, so that nothing is downloaded.
  @Test(.enabled(if: Python.withModules("timm", "huggingface_hub") != nil, "requires timm"))
  func `model of the Hub without a classifier gets the same one each time, with a note`() throws {
    let export = try run(
      "-c",
      """
      import os, pathlib, runpy, sys
      os.environ.update(HF_HUB_CACHE="hub", HF_HUB_OFFLINE="1")
      # timm imports torchvision, which needs these names also beside a PyTorch for CPUs; see architectures.py.
      import torch
      library = torch.library.Library("torchvision", "FRAGMENT")
      for operator in ("nms", "qnms"):
          if not hasattr(torch.ops.torchvision, operator):
              library.define(f"{operator}(Tensor dets, Tensor scores, float iou_threshold) -> Tensor")
      import timm
      repository, revision = pathlib.Path("hub/models--lab--net"), 40 * "a"
      model = timm.create_model("resnet10t", num_classes=0)
      timm.models._hub.save_for_hf(model, repository / "snapshots" / revision, safe_serialization=True)
      (repository / "refs").mkdir()
      (repository / "refs/main").write_text(revision)
      script = sys.argv[1]
      for file in ("net.onnx", "again.onnx"):
          sys.argv = [script, "hf_hub:lab/net", file, "--size", "32"]
          runpy.run_path(script)
      """, repositoryRoot.appending(path: "scripts/export-model").path)
    try #require(export.status == 0 && export.errors.contains("has no classifier"), "\(export.errors)")
    let network = try ImportedNetwork(onnx: data("net.onnx"), name: "net", inputShape: [32, 32, 3]).network
    #expect(network.layers.last?.shape.sizes == [1000])
    #expect(try data("net.onnx") == data("again.onnx"))
  }

  @Test(.enabled(if: Python.withModules("timm") != nil, "requires timm"))
  func `checkpoint of timm gives its moving average and its normalization`() throws {
    let export = try run(
      "-c",
      """
      import argparse, runpy, sys, torch
      library = torch.library.Library("torchvision", "FRAGMENT")
      for operator in ("nms", "qnms"):
          if not hasattr(torch.ops.torchvision, operator):
              library.define(f"{operator}(Tensor dets, Tensor scores, float iou_threshold) -> Tensor")
      import timm.utils
      model = timm.create_model("resnet10t", num_classes=3, in_chans=1, global_pool="max")
      average = timm.utils.ModelEmaV2(model)
      average.module.fc.bias.data.fill_(7)
      options = argparse.Namespace(model="resnet10t", img_size=32, mean=[0.25], std=None, gp="max", in_chans=1)
      optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
      timm.utils.CheckpointSaver(model, optimizer, options, model_ema=average).save_checkpoint(0, metric=0.9)
      sys.argv = [sys.argv[1], "timm:resnet10t", "--weights", "model_best.pth.tar", "net.onnx"]
      runpy.run_path(sys.argv[0])
      """, repositoryRoot.appending(path: "scripts/export-model").path)
    try #require(export.status == 0, "\(export.errors)")
    let properties = ONNXMetadata(try data("net.onnx")).properties
    #expect(properties["mean"] == "[0.25]" && properties["input_size"] == "[1, 32, 32]")
    #expect(try data("net.onnx").range(of: Data("GlobalAveragePool".utf8)) == nil)
    #expect(try ImportedNetwork(onnx: data("net.onnx"), name: "net").weights["fc/bias"]?.array == [7, 7, 7])
  }

  @Test(arguments: [
    (
      ["nowhere:model", "model.onnx"],
      "nowhere:model: No module named 'nowhere'; expected timm:NAME, torchvision:NAME or MODULE:FUNCTION"
    ),
    (["export_script:model", "model.onnx", "--weights", "none.pth"], "none.pth: "),
    (["resnet18", "model.onnx"], "resnet18: expected timm:NAME, torchvision:NAME or MODULE:FUNCTION"),
  ]) func `errors are one line`(arguments: [String], expected: String) throws {
    let outcome = try #require(python).run(
      [repositoryRoot.appending(path: "scripts/export-model").path] + arguments, in: directory)
    #expect(outcome.status == 1 && outcome.errors.hasPrefix("export-model: \(expected)"), "\(outcome.errors)")
    #expect(outcome.errors.count { $0 == "\n" } == 1)
  }
}
