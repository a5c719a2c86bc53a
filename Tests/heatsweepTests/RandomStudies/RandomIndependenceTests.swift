import Datasets
import Documents
import Foundation
import Images
import Networks
import Studies
import StudyTestKit
import TestKit
import Testing
import TrialResults

/// Holds studies against the guarantee that a model owes nothing to its test images, to other trials or to the cache.
@Suite(.serialized) struct RandomIndependenceTests {
  /// The weights of a trial, and the validation results by which it is pruned and ranked.
  private struct Outcome: Equatable {
    let digest: String?
    let epochs: [EpochResult?]

    init(_ result: TrialResult) {
      digest = result.modelDigest
      epochs = result.epochs + [result.selectedEpoch]
    }
  }

  private let sandbox: StudySandbox
  private let datasets = DatasetStore(cache: nil)

  init() throws {
    sandbox = try StudySandbox()
  }

  private func plannedTrials(of text: String) throws -> [Trial] {
    try StudyFile(text: text, name: "study.yaml", directory: sandbox.root).resolved(with: datasets).trials()
  }

  /// Trains a trial after some others, and again with empty caches and other test images.
  private func expectIndependence(of trial: Trial, after others: [Trial], in text: String) throws {
    func outcomeAlone(on sets: ImageSets) throws -> Outcome? {
      try InProcessWorker(in: sandbox, datasets: datasets).train(trial, on: sets).map { Outcome($0.result) }
    }

    let worker = InProcessWorker(in: sandbox, datasets: datasets)
    for other in others {
      try worker.train(other)
    }
    let outcome = try worker.train(trial).map { Outcome($0.result) }
    let sets = try ImageSets(ImageSets.Source(of: trial), from: datasets)
    // The Winograd convolutions of this network round the stored features of an image by the others in its batch.
    let keepsPixels = text.contains("model: compact") && trial.settings.trainableLayers != .all
    guard try outcomeAlone(on: sets.withOtherTestImages(keepingPixels: keepsPixels)) != outcome else { return }
    let cause = try outcomeAlone(on: sets) == outcome ? "its test images" : "the earlier trials \(others.map(\.id))"
    Issue.record("\(trial.id) depends on \(cause):\n\(text)")
  }

  @Test(arguments: RandomStudyTests.chosenSeeds ?? Array(0..<(isThorough ? 500 : 2)))
  func `trial of a random study is independent`(seed: Int) throws {
    let accepted = try (0..<20).lazy.map { RandomStudyFile(seed: RandomStudyRun.fileSeed(of: seed, attempt: $0)) }.first
    {
      for name in try FileManager.default.contentsOfDirectory(atPath: sandbox.root.path) {
        try FileManager.default.removeItem(at: sandbox.root.appending(path: name))
      }
      try $0.write(to: sandbox.root)
      return (try? plannedTrials(of: $0.text)) != nil
    }
    let text = try #require(accepted).text
    let trials = try plannedTrials(of: text)
    var draw = Draw(seed: UInt64(seed))
    let chosen = (0..<4).map { _ in draw.one(of: Array(trials.indices)) }.uniqued().map { trials[$0] }
    try expectIndependence(of: chosen[0], after: Array(chosen.dropFirst()), in: text)
  }

  /// The patients that have masks.
  enum Masks: CaseIterable {
    case all, none, ofIllPatients, ofOneSite, ofTwoSites

    func includes(_ patient: Int) -> Bool {
      switch self {
      case .all: true
      case .none: false
      case .ofIllPatients: !patient.isMultiple(of: 2)
      case .ofOneSite: patient % 3 == 0
      case .ofTwoSites: patient % 3 < 2
      }
    }
  }

  /// Few random studies have folds on frozen layers, which share the most work.
  @Test(
    arguments: [
      ("region_ensemble", .all), ("cam_variance", .none), ("region_pooling", .ofTwoSites),
      ("{type: region_pooling, mask_fraction: 0.5}", .all), ("background_exchange", .all),
      ("{type: background_exchange, mask: other_image}", .all), ("background_exchange", .ofOneSite),
      ("energy, optimizer: adamw, epochs: 1", .ofIllPatients),
    ] as [(String, Masks)])
  func `folds that share their work are independent`(mitigation: String, masks: Masks) throws {
    try MarkedPatients(count: 18, hasMasks: masks.includes, columns: ["site": { patient, _ in "site\(patient % 3)" }])
      .write(to: sandbox.root, seed: 1)
    var network = try MarkedPatients.writeNetwork(head: "global average", to: sandbox.root)
    var data: YAMLFields = ["table": "images.csv", "split": "{folds: site}"]
    if masks == .none {
      let (transformer, parameters) = try ObjectScenes.transformer()
      try writeONNX(transformer, parameters)
      network = "model: {onnx: start.onnx}"
      data = data.setting("size", to: "[64, 64]").setting("color", to: "rgb").setting("region", to: "attention")
    }
    let text = """
      name: folds
      \(network)
      trainable_layers: head
      trials_per_arm: 3
      evaluation: {methods: [hirescam], robustness: false, swap_test: never}
      experiments: [{name: discs, data: \(data), arms: [{name: arm, mitigation: \(mitigation)}]}]
      """
    let trials = try plannedTrials(of: text)
    for fold in isThorough ? [0, 1, 2] : [masks == .ofOneSite ? 0 : 2] {
      try expectIndependence(of: trials[fold], after: trials.filter { $0.fold != fold }, in: text)
    }
  }

  @Test func `pretrained classifier is kept after an experiment with more classes`() throws {
    try MarkedPatients(count: 24).write(to: sandbox.root, seed: 1)
    try sandbox.write("image,label\n" + (0..<72).map { "\($0).png,\($0 % 3)\n" }.joined(), to: "three.csv")
    let layers = ["conv 3x3x8", "global average", "dense 2"]
    let network = try Network.sequential("layers", inputShape: [32, 32, 1], layers: layers)
    try writeONNX(network, network.initialParameters(seed: 3))
    let text = """
      name: classes
      model: {onnx: start.onnx}
      epochs: 1
      trials_per_arm: 1
      arms: [{name: plain}]
      experiments: [{name: three, data: {table: three.csv}}, {name: two, data: {table: images.csv}}]
      """
    let trials = try plannedTrials(of: text)
    try expectIndependence(of: trials[1], after: [trials[0]], in: text)
  }

  private func writeONNX(_ network: Network, _ parameters: Parameters) throws {
    try PlainONNXFile(network, parameters, classNames: ["healthy", "ill"])
      .write(to: sandbox.root.appending(path: "start.onnx"))
  }
}
