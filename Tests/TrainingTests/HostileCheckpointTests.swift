import Autodiff
import Files
import Foundation
import Kernels
import Networks
import Studies
import TestKit
import Testing
import Training
import TrialTestKit

/// No checkpoint from another worker ends the worker that resumes from it, or the coordinator that shows its epochs.
@Suite(.serialized) struct HostileCheckpointTests {
  private let trial: Trial
  private let images: TrialImages

  /// A checkpoint from the middle of the second of three epochs, with every kind of tensor.
  private let contents: Data

  private static let name = "checkpoint-000000003a.safetensors"

  init() throws {
    let text = """
      name: hostile
      images: {training: 8, validation: 4, test: 4}
      model: {layers: [conv 5x5x2 stride 4, pool 4, dense 4]}
      epochs: 3
      batch_size: 4
      trials_per_arm: 1
      evaluation: {methods: [hirescam], robustness: false}
      experiments: [{name: one, scenario: size, arms: [{name: a, mitigation: energy, keep: best, ema_decay: 0.9}]}]

      """
    trial = try StudyFile.parse(text: text, name: "study.yaml").trials()[0]
    images = TrainingSamples.drawn(trial)
    let directory = try TrialDirectory()
    try Self.train(trial, on: images, in: directory, steps: 3)
    contents = try Data(contentsOf: directory.checkpoint)
  }

  private static func train(_ trial: Trial, on images: TrialImages, in directory: TrialDirectory, steps: Int) throws {
    var trainer = TrialTrainer(trial: trial, images: images, directory: directory.url)
    trainer.delegate = TestDelegate(cancellingAfter: steps)
    do {
      _ = try trainer.run()
    } catch is CancellationError {}
  }

  private func error(after change: (inout Safetensors) throws -> Void) throws -> String {
    var file = try Safetensors(data: contents, name: Self.name)
    try change(&file)
    let directory = try TrialDirectory()
    defer { withExtendedLifetime(directory) {} }
    let checkpoint = Checkpoint(url: directory.url.appending(path: Self.name))
    try file.withDigest.write(to: checkpoint.url)
    return #expect(throws: WeightsError.self) { _ = try checkpoint.load(trial) }?.description ?? ""
  }

  @Test func `worker survives any field of a checkpoint`() throws {
    var fuzzer = FieldFuzzer("a checkpoint")
    try fuzzer.fuzz(safetensors: contents) { data in
      let directory = try TrialDirectory()
      defer { withExtendedLifetime(directory) {} }
      let checkpoint = Checkpoint(url: directory.url.appending(path: Self.name))
      try data.write(to: checkpoint.url)
      _ = try checkpoint.trainingVersion()
      _ = try checkpoint.load(trial)
      // Two steps complete the epoch, with its validation and its checkpoint.
      try Self.train(trial, on: images, in: directory, steps: isThorough ? .max : 2)
    }
    #expect(fuzzer.counts.accepted > 0 && fuzzer.counts.refused > 50)
  }

  @Test func `state of the optimizer must have the shapes of the parameters`() throws {
    let reason = try error { file in
      let index = try #require(file.tensors.firstIndex { $0.name == "adam_v/conv1/kernel" })
      file.tensors[index].tensor = Tensor([1], [0])
    }
    #expect(reason.contains("\"adam_v/conv1/kernel\" does not have the name and the shape of a parameter"))
  }

  @Test func `negative number of batches is named`() throws {
    let reason = try error { file in
      let progress = try #require(file.metadata["progress"])
      file.metadata["progress"] = progress.replacing(/"completedBatches":\d+/, with: #""completedBatches":-1"#)
    }
    #expect(reason.contains("completedBatches: expected a number from 0 to"))
  }
}

/// Features from another host are used only if they are numbers that a training can compute with.
struct HostileFeatureTests {
  /// Offers a forged file with a valid digest for whichever key is asked for.
  private final class Forger: FileExchange {
    private let features: Data

    init(_ features: [Float]) {
      self.features = features.withUnsafeBytes { Data($0) }
    }

    func nextStep(toGet keys: [String]) -> FileExchangeStep {
      .download(key: keys[0], digest: "", size: features.count)
    }

    func download(digest: String, size: Int, _ receive: (Data) throws -> Void) throws -> Bool {
      try receive(features)
      return true
    }

    func publish(fileAt path: String, key: String) {}

    func log(_ line: String) {}
  }

  @Test(arguments: [7, Float.nan, .infinity, -3e38])
  func `features that are not finite or are huge are computed again`(number: Float) throws {
    let request = FeatureRequest()
    let sandboxes = [FeatureSandbox(), FeatureSandbox()]
    defer { withExtendedLifetime(sandboxes) {} }
    let honest = try request.values(from: sandboxes[0].cache())
    let forged = [Float](repeating: number, count: honest.count)
    let cache = sandboxes[1].cache()
    cache.share(through: Forger(forged))
    let isExpected = try request.values(from: cache) == (number == 7 ? forged : honest)
    #expect(isExpected)
  }
}
