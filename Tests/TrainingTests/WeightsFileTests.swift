import Autodiff
import Documents
import Files
import Foundation
import ModelExchange
import Models
import Networks
import Studies
import StudyTestKit
import TestKit
import Testing
import Training
import TrialResults
import TrialTestKit

/// Trials with pretrained weights contain the file's digest.
@Suite final class WeightsFileTests {
  private let directory = FileManager.default.temporaryDirectory.appending(
    path: "weights-\(UUID().uuidString)", directoryHint: .isDirectory)

  private let trained = Network.compact.initialParameters(seed: 99)

  private var file: URL { directory.appending(path: "trained.safetensors") }

  init() throws {
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
    try trained.safetensors().write(to: file)
  }

  deinit {
    try? FileManager.default.removeItem(at: directory)
  }

  private func digest() throws -> String {
    sha256(try Data(contentsOf: file))
  }

  private func text(_ path: String) -> String {
    "weights: \(path)\n" + StudySamples.valid
  }

  private func load(_ path: String) throws -> Study {
    let study = directory.appending(path: "study.yaml")
    try Data(text(path).utf8).write(to: study)
    return try StudyFile.load(path: study.path).study
  }

  @Test func `each configuration file is read with its own schema`() throws {
    for (name, mean) in ["config.json": 0.75, "preprocessor_config.json": 0.25] {
      try Data(#"{"image_mean": [\#(mean)], "image_std": [0.5]}"#.utf8).write(to: directory.appending(path: name))
    }
    #expect(try load(file.path).experiments[0].arms[0].settings.inputNormalization?.mean == [0.25])
  }

  @Test(arguments: [#"{"do_normalize": false, "image_mean": [0.5], "image_std": [0.5]}"#, #"{"do_normalize": false}"#])
  func `configuration that switches the normalization off gives images from 0 to 1`(json: String) throws {
    try Data(json.utf8).write(to: directory.appending(path: "preprocessor_config.json"))
    let normalization = try load(file.path).experiments[0].arms[0].settings.inputNormalization
    #expect(normalization?.mean == [0] && normalization?.standardDeviation == [1])
  }

  /// What the processors of transformers 5.27 make of the color (200, 120, 40).
  @Test(arguments: [
    (
      #""image_mean": [0.485, 0.456, 0.406], "image_std": [0.47853944, 0.4732864, 0.47434163], "include_top": true"#,
      [1.30705, 0.06513, -1.10728]
    ),
    (
      #""image_mean": 0.5, "image_std": 0.25, "rescale_offset": true, "rescale_factor": 0.00784313725490196"#,
      [0.27451, -2.23529, -4.7451]
    ),
    (
      #""image_processor_type": "EfficientNetImageProcessor", "image_std": 0.25, "do_normalize": false"#,
      [3.13726, 1.88235, 0.62745]
    ),
    (#""feature_extractor_type": "MobileViTFeatureExtractor", "size": 288"#, [0.15686, 0.47059, 0.78431]),
    (#""do_flip_channel_order": false, "image_mean": 0.5, "image_std": 0.5"#, [0.78431, 0.47059, 0.15686]),
  ]) func `processors of EfficientNet and MobileViT give their values`(fields: String, expected: [Double]) throws {
    try Data("{\(fields)}".utf8).write(to: directory.appending(path: "preprocessor_config.json"))
    var network = Network.compact
    network.inputNormalization = WeightsConfiguration(of: directory.appending(path: "mine.onnx")).normalization
    let found = network.normalized(Tensor([1, 1, 1, 3], [200, 120, 40].map { $0 / 127.5 - 1 }))
    #expect(relativeError(found.array, expected) < 1e-4)
  }

  @Test func `ONNX weights may differ in the number of classes, but not in the width of a layer`() throws {
    func onnx(width: Int, classes: [String]) throws -> Data {
      let layers = ["conv 3x3x\(width)", "pool", "global average", "dense \(classes.count)"]
      let network = try Network.sequential("small", inputShape: [32, 32, 3], layers: layers)
      return try PlainONNXFile(network, network.initialParameters(seed: 1), classNames: classes)
        .encoded()
    }

    let network = try ImportedNetwork(onnx: onnx(width: 8, classes: ["a", "b"]), name: "small").network
    let file = WeightsFile(path: "other.onnx", digest: "0")
    _ = try file.weights(for: network, in: onnx(width: 8, classes: ["a", "b", "c"]))
    let wider = try onnx(width: 16, classes: ["a", "b"])
    #expect(throws: WeightsError.self) { try file.weights(for: network, in: wider) }
  }

  /// The dataset has the classes NOR, DCM, HCM and ARV.
  @Test(
    arguments: [
      (["NOR", "DCM", "HCM", "ARV"], [0, 1, 2, 3]), (["dcm", "hcm", "nor", "arv"], [2, 0, 1, 3]),
      (["NOR", "DCM", "HCM", "other"], nil),
    ] as [([String], [Int]?)])
  func `last layer of an ONNX file is kept only for the classes of the dataset`(classes: [String], outputs: [Int]?)
    throws
  {
    let url = directory.appending(path: "own.onnx")
    try PlainONNXFile(.compact, trained, classNames: classes).encoded().write(to: url)
    let yaml = directory.appending(path: "own.yaml")
    let text = """
      {name: own, model: {onnx: own.onnx}, images: {training: 8, validation: 4, test: 4}, epochs: 1, trials_per_arm: 1,
       arms: [{name: a}], experiments: [{name: e, scenario: tag}]}
      """
    try Data(text.utf8).write(to: yaml)
    let study = try StudyFile.load(path: yaml.path).study
    let trial = study.trials()[0]
    let network = trial.baseNetwork
    let name = try #require(network.headParameterNames.last { $0.hasSuffix("kernel") })
    let stored = try #require(
      try WeightsFile(path: url.path, digest: "0").weights(for: network, in: Data(contentsOf: url))[name])
    let old = Tensor(stored.shape, stored.buffer).array
    let new = network.initialParameters(seed: 1, pretrained: try WeightsCache().weights(for: trial))[name].array
    if let outputs {
      #expect(new == stride(from: 0, to: old.count, by: 4).flatMap { row in outputs.map { old[row + $0] } })
    } else {
      #expect(new != old && new.allSatisfy { abs($0) < 0.05 })
    }
    #expect(study.settingWarnings.contains { $0.contains("last layer") } == (outputs != [0, 1, 2, 3]))
  }

  @Test func `unsupported attribution method is reported before missing weights`() {
    let error = failure("nowhere.safetensors\nevaluation: {methods: [attention_rollout]}")
    #expect(error?.contains("`attention_rollout` needs") == true)
  }

  /// The error of a study file, without the path.
  private func failure(_ path: String) -> String? {
    do {
      _ = try load(path)
      return nil
    } catch {
      let line = "\(error)"
      let start = "\(directory.path)/study.yaml:1: weights: "
      guard line.hasPrefix(start), !line.contains("\n") else { return "not one line of this file: \(line)" }
      return line.replacingOccurrences(of: start, with: "").replacingOccurrences(of: directory.path, with: "DIRECTORY")
    }
  }

  private func trial() throws -> Trial {
    try load("trained.safetensors").trials()[0]
  }

  @Test func `paths are relative to the study file`() throws {
    var expected = WeightsFile(path: file.path, digest: try digest())
    expected.assumptions = [.preprocessing]
    let roundabout = "../\(directory.lastPathComponent)/trained.safetensors"
    for path in ["trained.safetensors", "./trained.safetensors", roundabout, file.path] {
      #expect(try load(path).experiments.map(\.arms[0].settings.weights) == [expected, expected])
    }
    #expect(try trial().settings.weights == expected)
    #expect(try load("none").experiments.map(\.arms[0].settings.weights) == [nil, nil])
  }

  @Test func `missing file is named`() {
    let advice = "for weights of the Hugging Face Hub, write a name such as timm/resnet18.a1_in1k"
    #expect(failure("sub/none.safetensors") == "no file at DIRECTORY/sub/none.safetensors; \(advice)")
    #expect(failure("\"a\\nb\"") == "no file at DIRECTORY/a\\nb; \(advice)")
    let command = "if this is a name on the Hugging Face Hub, run 'heatsweep fetch timm/none.tag'"
    #expect(failure("timm/none.tag") == "no file at DIRECTORY/timm/none.tag; \(command)")
  }

  /// Its convolutions have other paddings.
  @Test func `weights of a related architecture are rejected`() throws {
    let configuration = #"{"architecture": "tf_efficientnet_b0", "pretrained_cfg": {"mean": [0.5], "std": [0.5]}}"#
    try Data(configuration.utf8).write(to: directory.appending(path: "config.json"))
    let study = text("trained.safetensors") + "model: efficientnet_b0\n"
    let error = #expect(throws: DocumentError.self) {
      try StudyFile.parse(text: study, name: "study.yaml", directory: directory)
    }
    let message = "study.yaml:1: weights: these are weights of tf_efficientnet_b0, and the model is efficientnet_b0; "
    #expect(error?.description.hasPrefix(message) == true, "\(error as Any)")
  }

  @Test func `arms can have other weights than the experiment`() throws {
    var file = WeightsFile(path: self.file.path, digest: try digest())
    file.assumptions = [.preprocessing]
    let arms = "    arms: [{name: a, weights: none}, {name: b}, {name: c, weights: \(directory.path)}]\n"
    // The last experiment gets these arms.
    let study = text("trained.safetensors").replacing(
      "scenario: tag\n    arms:\n      - name: a\n", with: "scenario: tag\n" + arms)
    try FileManager.default.copyItem(at: self.file, to: directory.appending(path: "model.safetensors"))
    let trials = try StudyFile.parse(text: study, name: "study.yaml", directory: directory).trials()

    func weights(_ arm: String) -> WeightsFile? {
      trials.first { $0.experiment.name == "two" && $0.armName == arm }?.settings.weights
    }

    #expect(weights("a") == nil && weights("b") == file)
    #expect(weights("c")?.digest == file.digest)
    #expect(weights("c")?.title == directory.lastPathComponent)

    // Random weights keep the normalization that they have without the other arms, so that earlier results remain
    // valid.
    var normalizedFile = trained.safetensors()
    normalizedFile.metadata = InputNormalization(mean: [0.25], standardDeviation: [0.125]).metadata
    try normalizedFile.write(to: directory.appending(path: "model.safetensors"))
    let normalized = try StudyFile.parse(text: study, name: "study.yaml", directory: directory)
    let normalizations = normalized.trials().filter { $0.experiment.name == "two" }.map(
      \.settings.inputNormalization?.mean)
    #expect(normalizations == [nil, nil, nil, nil, nil, nil, [0.25], [0.25], [0.25]])
    #expect(
      normalized.settingWarnings.contains { $0.hasPrefix("trained.safetensors does not state the preprocessing") })
    #expect(!normalized.settingWarnings.contains { $0.hasPrefix(directory.lastPathComponent) })

    // Training depends on the weights, not on where they are set.
    let other = try StudyFile.parse(
      text: study.replacing("weights: trained.safetensors\n", with: "")
        .replacing("{name: b}", with: "{name: b, weights: trained.safetensors}"), name: "study.yaml",
      directory: directory)
    #expect(
      other.trials().filter { $0.experiment.name == "two" }.map(\.identity)
        == normalized.trials().filter { $0.experiment.name == "two" }.map(\.identity))
  }

  @Test func `weights that do not fit the model are rejected`() throws {
    let start = "weights do not fit compact: DIRECTORY/trained.safetensors: "
    var weights = trained.safetensors()
    weights.tensors.removeAll { $0.name == "conv2/bias" }
    try weights.write(to: file)
    #expect(failure("trained.safetensors") == start + "the tensor \"conv2/bias\" of compact is missing")
    try Data("no weights".utf8).write(to: file)
    #expect(failure("trained.safetensors")?.hasPrefix(start + "invalid safetensors file") == true)
    try FileManager.default.removeItem(at: file)
    try FileManager.default.createDirectory(at: file, withIntermediateDirectories: true)
    let problem = "the folder DIRECTORY/trained.safetensors has no file model.safetensors"
    #expect(failure("trained.safetensors") == "\(problem); \(HubWeights.conversionAdvice)")
  }

  @Test func `convolutions are pretrained and the head is random`() throws {
    let trial = try trial()
    var drawn = trial
    drawn.settings.weights = nil
    let state = TrainingState(of: trial, pretrained: try WeightsCache().weights(for: trial))
    let other = TrainingState(of: drawn, pretrained: try WeightsCache().weights(for: drawn))
    for name in state.parameters.names {
      let expected = name.hasPrefix("conv") ? trained : other.parameters
      #expect(state.parameters[name].array == expected[name].array, "\(name)")
    }
    #expect(state.random == other.random)
  }

  @Test func `file is read once`() throws {
    let cache = WeightsCache()
    let trial = try trial()
    #expect(try cache.weights(for: trial) != nil)
    try FileManager.default.removeItem(at: file)
    #expect(try cache.weights(for: trial) != nil)
    #expect(throws: WeightsError.self) { try WeightsCache().weights(for: trial) }
  }

  @Test func `changed file is rejected`() throws {
    let trial = try trial()
    let path = file.path
    let expected = try digest()
    try Network.compact.initialParameters(seed: 98).safetensors().write(to: file)
    let error = #expect(throws: WeightsError.self) { try WeightsCache().weights(for: trial) }
    #expect(error?.description.hasPrefix("\(path): the weights have changed since the study began") == true)
    #expect(error?.description.contains("(expected SHA-256 \(expected), found \(try digest()))") == true)
  }

  @Test func `checkpoint with other pretrained weights is rejected`() throws {
    let directory = try TrialDirectory()
    let trial = TrainingSamples.trial(weights: WeightsFile(path: file.path, digest: try digest()))
    let checkpoint = Checkpoint(url: directory.checkpoint)
    try checkpoint.save(TrainingState(of: trial, pretrained: try WeightsCache().weights(for: trial)), of: trial)
    _ = try checkpoint.load(trial)
    var other = trial
    other.settings.weights?.digest = String(repeating: "0", count: 64)
    #expect(throws: WeightsError.self) { try checkpoint.load(other) }
  }

  @Test func `frozen convolutions keep the pretrained weights, and are not saved again`() throws {
    let file = WeightsFile(path: file.path, digest: try digest())
    let trial = TrainingSamples.trial(TrainingSamples.arm(trainedLayers: .head), weights: file)
    let weights = try WeightsCache().weights(for: trial)
    let directory = try TrialDirectory()
    _ = try TrialTrainer(trial: trial, images: TrainingSamples.images, pretrained: weights, directory: directory.url)
      .run()
    let saved = try Safetensors(data: directory.weights(), name: "weights")
    let ended = try trial.model(contentsOf: directory.url.appending(path: TrialResult.weightsFileName))
      .branches[0].network.parameters
    for name in trained.names {
      let stays = name.hasPrefix("conv")
      #expect((ended[name].array == trained[name].array) == stays && (saved[name] == nil) == stays, "\(name)")
    }
  }
}
