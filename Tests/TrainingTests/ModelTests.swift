import DatasetSources
import Documents
import Foundation
import Kernels
import Networks
import Studies
import StudyTestKit
import TestKit
import Testing
import Training
import TrialResults
import TrialTestKit

/// The field `model` of study files.
@Suite struct ModelTests {
  private func text(_ fields: String, arm: String = "") -> String {
    """
    name: models
    seed: 1
    images: {training: 32, validation: 16, test: 8}
    epochs: 2
    batch_size: 8
    learning_rate: 1e-3
    trials_per_arm: 1
    min_validation_accuracy: 0
    \(fields)
    experiments: [{name: one, scenario: size, arms: [{name: plain\(arm)}]}]
    """
  }

  private func failure(_ fields: String, arm: String = "") -> String {
    do {
      _ = try StudyFile.parse(text: text(fields, arm: arm), name: "study.yaml")
      return "none"
    } catch {
      return "\(error)"
    }
  }

  @Test func `model can be a built-in architecture`() throws {
    let study = try StudyFile.parse(text: text("model: resnet18\ntarget_layers: layer2"), name: "study.yaml")
    #expect(study.experiments[0].arms[0].settings.model == .named("resnet18"))
    #expect(study.trials()[0].baseNetwork.attributionLayers == ["layer2"])
    #expect(try StudyFile.parse(text: text(""), name: "study.yaml").trials()[0].baseNetwork.name == "compact")
    #expect(failure("model: resnet19").contains("model: expected `compact`, `vgg16`, `resnet18`"))
    let wrong = failure("model: resnet18\ntarget_layers: layer9")
    #expect(
      wrong.contains("target_layers: resnet18 has no layer `layer9` with a feature map; its layers are conv1, bn1,"))
    #expect(failure("model: {onnx: a, layers: [pool]}").contains("model: expected a model's name, `onnx` or `layers`"))
  }

  @Test func `model can be a list of layers`() throws {
    let study = try StudyFile.parse(
      text: text("model: {layers: [conv 5x5x8, pool 4, conv 3x3x8, pool 2, dense 16, dense 4]}"), name: "study.yaml")
    #expect(study.trials()[0].baseNetwork.availableAttributionLayers == ["conv1", "conv2"])
    // Trials are sent to workers as JSON.
    let trial = study.trials()[0]
    #expect(trial.rejectionReason == nil)
    #expect(try JSONDecoder().decode(Trial.self, from: JSONEncoder().encode(trial)) == trial)
    let wrong = failure("model: {layers: [conv 5x5x8, dense 3]}")
    #expect(wrong.contains("the last layer has 3 units for 4 classes"))
    #expect(failure("model: {layers: [conv 5x5, dense 4]}").contains("layer `conv 5x5`: expected `conv 3x3x16`"))
  }

  @Test func `batch size must fit the smallest fold`() throws {
    let folder = try NoiseFolder()
    // The first fold trains on most of the 30 images of site b, and the second one on most of the 10 of site a.
    let rows = (0..<40).map { "\($0).png,\($0 % 2),\($0 < 10 ? "a" : "b")\n" }
    try Data(("image,label,site\n" + rows.joined()).utf8).write(to: folder.directory.url.appending(path: "images.csv"))
    let error = #expect(throws: (any Error).self) { try folder.study("batch_size: 16", data: "split: {folds: site}") }
    #expect(error.map { "\($0)" }?.contains("`batch_size` 16 is larger than the") == true)
  }

  @Test func `default batch size fits the smallest fold`() throws {
    let folder = try NoiseFolder()
    let rows = (0..<40).map { "\($0).png,\($0 % 2),\($0 < 6 ? "a" : "b")\n" }
    try Data(("image,label,site\n" + rows.joined()).utf8).write(to: folder.directory.url.appending(path: "images.csv"))
    let experiment = try folder.study("", data: "split: {folds: site}").experiments[0]
    #expect(experiment.arms[0].settings.batchSize == experiment.source.foldCounts?.map(\.training).min())
  }

  @Test func `missing masks are not replaced by the folder of the images`() throws {
    let folder = try NoiseFolder()
    var study = try folder.study("")
    var dataset = try #require(study.experiments[0].source.customDataset)
    dataset.settings.maskFolder = "/missing/masks"
    study.experiments[0].source = .custom(dataset)
    let moved = FileRelocation(near: folder.directory.url, dataFolder: folder.directory.url).relocated(study)
    #expect(moved.experiments[0].source.customDataset?.settings.maskFolder == "/missing/masks")
  }

  @Test func `renamed folder whose old name has a period is relocated`() throws {
    let folder = try NoiseFolder()
    var study = try folder.study("")
    var dataset = try #require(study.experiments[0].source.customDataset)
    dataset.settings.source = .files(DatasetLayout(root: "/missing/scans.v2", images: []))
    study.experiments[0].source = .custom(dataset)
    let url = folder.directory.url.standardizedFileURL
    let moved = FileRelocation(near: url, dataFolder: url).relocated(study)
    #expect(moved.experiments[0].source.customDataset?.settings.source.layout?.root == url.path)
  }

  /// Checkpoints include running statistics and the randomness of dropout.
  @Test(arguments: [BatchNormMode.batch, .frozen])
  func `resumed training with batch normalization and dropout gives the same result`(mode: BatchNormMode) throws {
    let layers = "[conv 5x5x16, batchnorm, pool 4, conv 3x3x8, batchnorm, pool 2, dropout 0.3, dense 16, dense 4]"
    let study = try StudyFile.parse(
      text: text("model: {layers: \(layers)}", arm: ", batch_norm: \(mode.rawValue), mitigation: {type: energy}"),
      name: "study.yaml")
    let trial = study.trials()[0]
    let undisturbed = try TrialDirectory()
    let disturbed = try TrialDirectory()
    let images = TrainingSamples.drawn(trial)

    func train(_ directory: TrialDirectory, cancelAfter steps: Int) throws -> TrialResult {
      var trainer = TrialTrainer(trial: trial, images: images, directory: directory.url)
      trainer.delegate = TestDelegate(cancellingAfter: steps)
      return try trainer.run().reproduciblePart
    }

    let result = try train(undisturbed, cancelAfter: .max)
    for steps in [1, 2] {
      #expect(throws: CancellationError.self) { try train(disturbed, cancelAfter: steps) }
    }
    #expect(try train(disturbed, cancelAfter: .max) == result)
    #expect(try disturbed.weights() == undisturbed.weights())
    let weights = try Safetensors(data: undisturbed.weights(), name: "weights")
    let mean = try #require(weights["batchnorm1/mean"])
    #expect(mean.array.contains { $0 != 0 } == (mode == .batch))
  }

  @Test func `model can be an ONNX file`() throws {
    let directory = try TrialDirectory()
    let network = Network.builtIn("compact", classCount: 4)
    let parameters = network.initialParameters(seed: 77)
    try PlainONNXFile(network, parameters, classNames: ["NOR", "DCM", "HCM", "ARV"])
      .write(to: directory.url.appending(path: "network.onnx"))
    let file = directory.url.appending(path: "study.yaml")
    try Data(text("model: {onnx: network.onnx}").utf8).write(to: file)
    let trial = try StudyFile.load(path: file.path).study.trials()[0]
    #expect(trial.settings.model.name == "network" && trial.rejectionReason == nil)
    #expect(trial.baseNetwork.parameterDeclarations.map(\.name) == network.parameterDeclarations.map(\.name))
    let weights = try #require(try WeightsCache().weights(for: trial))
    let start = trial.baseNetwork.initialParameters(seed: 1, pretrained: weights)
    #expect(start.names.allSatisfy { start[$0].array == parameters[$0].array })
    try Data("no model".utf8).write(to: directory.url.appending(path: "network.onnx"))
    let error = #expect(throws: DocumentError.self) { try StudyFile.load(path: file.path) }
    #expect(error?.description.contains("model: the model does not fit images of 105 x 135 pixels: ") == true)
  }

  /// Trials may come from another machine.
  @Test func `trial with an invalid model is rejected`() throws {
    var trial = try StudyFile.parse(text: text("model: resnet18"), name: "study.yaml").trials()[0]
    trial.settings.model = .named("resnet9000")
    #expect(trial.rejectionReason == "model: unknown model resnet9000")
    trial.settings.model = .named("resnet18")
    trial.settings.targetLayers = ["fc"]
    #expect(trial.rejectionReason?.hasPrefix("model: resnet18 has no layer `fc`") == true)
  }
}
