import Autodiff
import Files
import Foundation
import Kernels
import ModelExchange
import Networks
import Studies
import StudyTestKit
import SwiftProtobuf
import TestKit
import Testing
import TrialTestKit

/// The field `preprocessing`, and its default from the files of the weights.
@Suite final class PreprocessingTests {
  private let directory = FileManager.default.temporaryDirectory.appending(path: "preprocessing-\(UUID().uuidString)")

  init() throws {
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
  }

  deinit {
    try? FileManager.default.removeItem(at: directory)
  }

  private func study(_ settings: String) throws -> Study {
    let file = directory.appending(path: "study.yaml")
    try Data("\(settings)\nlast_layer_init: uniform\n\(StudySamples.valid)".utf8).write(to: file)
    return try StudyFile.load(path: file.path).study
  }

  /// Writes pretrained weights of `compact`.
  private func write(metadata: [String: String] = [:]) throws {
    try Network.compact.initialParameters(seed: 9).safetensors(metadata: metadata)
      .write(to: directory.appending(path: "weights.safetensors"))
  }

  private let gray = InputNormalization(mean: [0.25], standardDeviation: [0.125])

  @Test func `field determines the normalization of the network`() throws {
    let trial = try study("model: resnet18\npreprocessing: imagenet").trials()[0]
    #expect(trial.settings.inputNormalization == .imagenet && trial.baseNetwork.inputNormalization == .imagenet)
    #expect(try study("preprocessing: inception") == study(""))
    #expect(try study("preprocessing: raw").experiments[0].arms[0].settings.inputNormalization == .pixelValues)
    #expect(
      try study("preprocessing: {mean: 0.25, std: [0.125]}").experiments[0].arms[0].settings.inputNormalization == gray)
    #expect(try study("").experiments[0].arms[0].settings.inputNormalization == nil)
  }

  @Test(arguments: [
    ("imagenet", "one mean and one standard deviation, or one for each of the 1 channels of compact"),
    (
      "image_net",
      "expected `imagenet`, `inception`, `raw`, `unit` or `caffe`, found `image_net`; did you mean `imagenet`?"
    ),
    ("{mean: 0.5}", "missing field `std`"),
    ("{mean: 123.7, std: 58.4}", "expected a number from 0.0 to 1.0, found `123.7`"),
  ])
  func `invalid values are rejected`(value: String, expected: String) {
    #expect(StudySamples.failure("preprocessing: \(value)\n\(StudySamples.valid)")?.contains(expected) == true)
  }

  @Test func `weights state the normalization`() throws {
    try write(metadata: gray.metadata)
    #expect(try study("weights: weights.safetensors").experiments[0].arms[0].settings.inputNormalization == gray)
    // The field takes precedence.
    let explicit = try study("weights: weights.safetensors\npreprocessing: inception")
    #expect(explicit.experiments[0].arms[0].settings.inputNormalization == .inception && explicit.settingWarnings == [])
    // A normalization for three channels cannot be that of a network for gray images.
    try write(metadata: InputNormalization.imagenet.metadata)
    #expect(try study("weights: weights.safetensors").experiments[0].arms[0].settings.inputNormalization == nil)
  }

  @Test func `network that normalizes pixels itself is assumed to take them unchanged`() throws {
    var network = Network(name: "scaled", inputShape: [105, 135, 1])
    try network.add("scale", Arithmetic(.multiply, constant: ConstantParameter(shape: [1, 1, 1])))
    try network.add("conv", Convolution(filters: 4, window: Window(5, stride: 5)))
    try network.add("pool", AveragePool.global)
    try network.add("flat", Reshaping([4]))
    var parameters = network.initialParameters(seed: 1)
    parameters["scale/constant"] = Tensor([1, 1, 1], [1 / 255])
    let model = try PlainONNXFile(network, parameters, classNames: ["a", "b", "c", "d"]).encoded()
    // Without the metadata, which state the normalization.
    var file = try Onnx_ModelProto(serializedBytes: model)
    file.metadataProps = []
    try file.serializedData().write(to: directory.appending(path: "scaled.onnx"))
    let scaled = try study("model: {onnx: scaled.onnx}")
    #expect(scaled.experiments[0].arms[0].settings.inputNormalization == .pixelValues)
    #expect(scaled.settingWarnings.contains { $0.contains("pixels from 0 to 255 (`preprocessing`)") })
  }

  @Test func `configuration of timm states the normalization`() throws {
    try write()
    let configuration = #"{"pretrained_cfg": {"mean": [0.25], "std": [0.125], "num_classes": 5}}"#
    try Data(configuration.utf8).write(to: directory.appending(path: "config.json"))
    #expect(try study("weights: weights.safetensors").experiments[0].arms[0].settings.inputNormalization == gray)
  }

  @Test func `weights without a stated normalization cause a warning`() throws {
    try write()
    let warnings = try study("weights: weights.safetensors").settingWarnings
    #expect(warnings.count == 1)
    #expect(warnings.first?.hasPrefix("weights.safetensors does not state the preprocessing of its images") == true)
    // Following its advice trains nothing again.
    let advised = try study("weights: weights.safetensors\npreprocessing: inception")
    #expect(advised.settingWarnings == [])
    #expect(try advised.trials()[0].identity == study("weights: weights.safetensors").trials()[0].identity)
  }

  /// So that they can be the `weights` of another study.
  @Test func `trained weights state their normalization`() throws {
    var trial = TrainingSamples.trial()
    trial.settings.inputNormalization = gray
    let trained = try TrialDirectory()
    try trained.train(trial)
    #expect(InputNormalization(metadata: try Safetensors(data: trained.weights(), name: "weights").metadata) == gray)
    let plain = try TrialDirectory()
    try plain.train(TrainingSamples.trial())
    #expect(
      InputNormalization(metadata: try Safetensors(data: plain.weights(), name: "weights").metadata) == .inception)
    #expect(try plain.weights() != trained.weights())
  }

  @Test func `stored study has the normalization that its weights state`() throws {
    try write(metadata: gray.metadata)
    let stored = try JSONEncoder().encode(study("weights: weights.safetensors"))
    #expect(
      try JSONDecoder().decode(Study.self, from: stored).trials().allSatisfy { $0.settings.inputNormalization == gray })
  }
}
