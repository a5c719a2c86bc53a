import Foundation
import Networks
import Randomness
import Studies
import Testing
import Training
import TrialResults
import TrialTestKit

/// Loading a checkpoint restores the state or fails with one line that names the file.
@Suite struct CheckpointTests {
  private let trial = TrainingSamples.trial(TrainingSamples.light())
  private let directory: TrialDirectory
  private let contents: Data
  private let file: URL

  init() throws {
    directory = try TrialDirectory()
    do {
      try directory.train(trial, cancelAfter: TrainingSamples.stepsPerEpoch)
    } catch is CancellationError {}
    file = directory.checkpoint
    contents = try Data(contentsOf: file)
  }

  private func load() throws -> TrainingState {
    try Checkpoint(url: file).load(trial)
  }

  private func expectRefused(_ what: String, because reason: String? = nil, _ sourceLocation: SourceLocation) {
    let error = #expect(throws: WeightsError.self, "\(what)", sourceLocation: sourceLocation) { try load() }
    guard let line = error?.description else { return }
    #expect(line.hasPrefix("\(file.path): "), "\(what)", sourceLocation: sourceLocation)
    #expect(!line.contains("\n"), "\(what): \(line)", sourceLocation: sourceLocation)
    if let reason { #expect(line.contains(reason), "\(what): \(line)", sourceLocation: sourceLocation) }
  }

  private func expectRefused(
    _ bytes: Data, _ what: String, because reason: String? = nil, sourceLocation: SourceLocation = #_sourceLocation
  ) throws {
    try bytes.write(to: file)
    expectRefused(what, because: reason, sourceLocation)
  }

  @Test func `checkpoint contains the whole training state`() throws {
    var state = try load()
    #expect(state.epochs.count == 1)
    #expect(state.optimizer.state.steps == 4)
    #expect(state.optimizer.state.slots.count == 2 * state.parameters.names.count)
    let before = TrainingState(of: trial)
    #expect(state.random != before.random)
    try Checkpoint(url: file).save(state, of: trial)
    #expect(try Data(contentsOf: file) == contents)
    state.epochs = []
    try Checkpoint(url: file).save(state, of: trial)
    #expect(try Data(contentsOf: file) != contents)
  }

  @Test func `truncated checkpoint is rejected`() throws {
    let header = 8 + contents.prefix(8).reversed().reduce(0) { $0 << 8 | Int($1) }
    let lengths = [0, 1, 7, 8, 9, 100, header / 2, header - 1, header, header + 1, header + 4, contents.count / 2]
    for length in lengths + [contents.count - 4, contents.count - 1] {
      try expectRefused(contents.prefix(length), "\(length) bytes of \(contents.count)")
    }
    try expectRefused(contents + [0], "one byte more")
  }

  @Test func `checkpoint with a flipped bit is rejected`() throws {
    let header = 8 + contents.prefix(8).reversed().reduce(0) { $0 << 8 | Int($1) }
    let text = String(decoding: contents[8..<header], as: UTF8.self)
    // Padding of the header has no meaning.
    let end = header - text.reversed().prefix { $0 == " " }.count
    var random = RandomGenerator(seed: 5)
    let bits =
      Array(0..<64) + (0..<60).map { _ in 64 + Int(random.next() % UInt64(8 * (end - 8))) }
      + (0..<20).map { _ in 8 * header + Int(random.next() % UInt64(8 * (contents.count - header))) }
    for bit in bits {
      var bytes = contents
      bytes[bit / 8] ^= 1 << UInt8(bit % 8)
      try expectRefused(bytes, "bit \(bit % 8) of byte \(bit / 8)")
    }
  }

  @Test func `checkpoint of another trial is rejected`() throws {
    let state = try load()
    let other = TrainingSamples.trials([TrainingSamples.light()], trials: 2)[1]
    try Checkpoint(url: file).save(state, of: other)
    expectRefused("another key", because: "it belongs to another trial, one-plain-01", #_sourceLocation)
    // A trial of the same name with other settings.
    var same = trial
    same.settings.learningRate *= 2
    try Checkpoint(url: file).save(state, of: same)
    expectRefused("another rate", because: "it belongs to another trial", #_sourceLocation)
  }

  @Test func `checkpoint of version 5 is resumed after its trial was renamed`() throws {
    let saved = try Safetensors(data: contents, name: "checkpoint")
    let progress = try #require(saved.metadata["progress"])
      .replacing(#""trialIdentity":"\#(trial.identity)""#, with: #""identity":"of another kind""#)
    try #require(progress.contains("of another kind"))
    try Safetensors(tensors: saved.tensors, metadata: ["progress": progress]).withDigest.write(to: file)
    #expect(try load().epochs.count == 1)
    var other = trial
    other.id = "other"
    #expect(try Checkpoint(url: file).load(other).epochs.count == 1)
  }

  @Test func `checkpoint without metadata is rejected`() throws {
    let file = try Safetensors(data: contents, name: "checkpoint")
    #expect(Set(file.metadata.keys) == ["progress", "blake2b"])
    let metadata: [[String: String]] = [[:], ["progress": file.metadata["progress"] ?? ""], ["blake2b": "00"]]
    for metadata in metadata {
      let bytes = try Safetensors(tensors: file.tensors, metadata: metadata).encoded()
      try expectRefused(bytes, "\(metadata.keys)", because: "missing metadata \"progress\" or \"blake2b\"")
    }
  }

  @Test func `directory in place of a checkpoint is rejected`() throws {
    try FileManager.default.removeItem(at: file)
    try FileManager.default.createDirectory(at: file, withIntermediateDirectories: false)
    expectRefused("a directory", #_sourceLocation)
  }
}

/// Unusable checkpoints are renamed, and training resumes from an older one with the same result.
@Suite struct CheckpointsTests {
  private let trial = TrainingSamples.trial(TrainingSamples.light())
  private let result: TrialResult
  private let weights: Data

  init() throws {
    let undisturbed = try TrialDirectory()
    result = try undisturbed.train(trial)
    weights = try undisturbed.weights()
  }

  /// A training that was cancelled after six steps, with the checkpoints of the last two.
  private func stopped() throws -> TrialDirectory {
    let directory = try TrialDirectory()
    for steps in [5, 1] {
      #expect(throws: CancellationError.self) { try directory.train(trial, cancelAfter: steps) }
    }
    #expect(Checkpoints(directory: directory.url).all.count == 2)
    return directory
  }

  private func expectSame(_ directory: TrialDirectory, setAside: Int, steps: Int) throws {
    var warnings: [String] = []
    #expect(try directory.train(trial, cancelAfter: steps, warn: { warnings.append($0) }) == result)
    #expect(try directory.weights() == weights)
    #expect(warnings.count == setAside)
    #expect(warnings.allSatisfy { $0.contains(".damaged and continuing without it") && !$0.contains("\n") })
    let names = try FileManager.default.contentsOfDirectory(atPath: directory.url.path)
    #expect(names.count { $0.hasSuffix(".damaged") } == setAside)
  }

  @Test(arguments: [0, 1, 100, 5000]) func `training resumes from the older checkpoint if the newer one is truncated`(
    length: Int
  ) throws {
    let directory = try stopped()
    try Data(contentsOf: directory.checkpoint).prefix(length).write(to: directory.checkpoint)
    try expectSame(directory, setAside: 1, steps: 3)
  }

  @Test func `training resumes from the older checkpoint if the newer one has a flipped bit`() throws {
    let directory = try stopped()
    var bytes = try Data(contentsOf: directory.checkpoint)
    bytes[bytes.count / 2] ^= 0x10
    try bytes.write(to: directory.checkpoint)
    try expectSame(directory, setAside: 1, steps: 3)
  }

  @Test func `training starts again if all checkpoints are damaged`() throws {
    let directory = try stopped()
    for checkpoint in Checkpoints(directory: directory.url).all {
      try Data("x".utf8).write(to: checkpoint.url)
    }
    try expectSame(directory, setAside: 2, steps: 8)
  }

  @Test func `checkpoint of another trial is renamed and not resumed`() throws {
    let directory = try TrialDirectory()
    let other = TrainingSamples.trials([TrainingSamples.light()], trials: 2)[1]
    for steps in [4, 1] {
      #expect(throws: CancellationError.self) { try directory.train(other, cancelAfter: steps) }
    }
    try expectSame(directory, setAside: 2, steps: 8)
  }
}

/// The result of a trial is identical for every run, also after interruptions.
@Suite struct RepeatabilityTests {
  /// Interrupted before the first step, within an epoch, between epochs, and several times.
  @Test(arguments: TrainingSamples.arms) func `same trial gives identical results, also if it is interrupted`(
    arm: Arm
  ) throws {
    let undisturbed = try TrialDirectory()
    let trial = TrainingSamples.trial(TrainingSamples.light(arm))
    let result = try undisturbed.train(trial)
    #expect(result.divergence == nil && result.epochs.count == 2)
    for interruptions in [[], [0], [3], [4], [2, 1, 3, 0]] {
      let disturbed = try TrialDirectory()
      for steps in interruptions {
        #expect(throws: CancellationError.self) { try disturbed.train(trial, cancelAfter: steps) }
      }
      let done = interruptions.reduce(0, +)
      #expect(FileManager.default.fileExists(atPath: disturbed.checkpoint.path) == (done > 0))
      // Completed steps are not repeated.
      #expect(try disturbed.train(trial, cancelAfter: 2 * TrainingSamples.stepsPerEpoch - done) == result)
      #expect(try disturbed.weights() == undisturbed.weights())
    }
  }

  /// A killed process leaves its last checkpoint.
  @Test func `training resumed from any checkpoint gives the same result`() throws {
    let undisturbed = try TrialDirectory()
    let disturbed = try TrialDirectory()
    let trial = TrainingSamples.trial(TrainingSamples.light())
    let result = try undisturbed.train(trial, checkpointInterval: .zero)
    var seen: [String] = []
    for _ in 0..<20 where seen.count < 20 {
      do {
        #expect(try disturbed.train(trial, cancelAfter: 1, checkpointInterval: .zero) == result)
        break
      } catch is CancellationError {
        seen.append(disturbed.checkpoint.lastPathComponent)
      }
    }
    // One checkpoint per step.
    #expect(seen.count == 2 * TrainingSamples.stepsPerEpoch - 1 && Set(seen).count == seen.count)
    #expect(try disturbed.weights() == undisturbed.weights())
    #expect(Checkpoints(directory: disturbed.url).all.count == Checkpoints.maxCount)
  }

  /// Cancelled between two batches of the validation.
  @Test func `interrupted validation is repeated without training`() throws {
    var trial = TrainingSamples.trial(TrainingSamples.arm(epochs: 1))
    trial.experiment.images = ImageCounts(training: 32, validation: 24, test: 8)
    let images = try ImageCache().images(for: trial)

    func train(_ directory: TrialDirectory, cancelAfter steps: Int) throws -> TrialResult {
      var trainer = TrialTrainer(trial: trial, images: images, directory: directory.url)
      trainer.delegate = TestDelegate(cancellingAfter: steps)
      return try trainer.run().reproduciblePart
    }

    let undisturbed = try TrialDirectory()
    let disturbed = try TrialDirectory()
    let result = try train(undisturbed, cancelAfter: .max)
    #expect(throws: CancellationError.self) {
      try train(disturbed, cancelAfter: TrainingSamples.stepsPerEpoch)
    }
    // Checked between the two batches of validation images: in the validation, in three passes for the robust accuracy,
    // for the calibration, and for the thresholds of maps; never in a training step.
    #expect(try train(disturbed, cancelAfter: 6) == result)
    #expect(try disturbed.weights() == undisturbed.weights())
  }

  @Test func `trial that is stopped after its last epoch saves its first checkpoint`() throws {
    let undisturbed = try TrialDirectory()
    let trial = TrainingSamples.trial(TrainingSamples.light())
    let result = try undisturbed.train(trial, checkpointInterval: .seconds(3600))
    #expect(Checkpoints(directory: undisturbed.url).all.isEmpty)

    let disturbed = try TrialDirectory()
    var large = trial
    large.experiment.images = ImageCounts(training: 32, validation: 8, test: 24)
    var trainer = TrialTrainer(trial: large, images: try ImageCache().images(for: large), directory: disturbed.url)
    var isTesting = false
    trainer.checkpointInterval = .seconds(3600)
    trainer.delegate = TestDelegate(
      isCancelled: { isTesting }, didProgress: { isTesting = isTesting || $0.description.contains("on test images") })
    #expect(throws: CancellationError.self) { try trainer.run() }
    #expect(Checkpoints(directory: disturbed.url).all.count == 1)
    #expect(try Checkpoint(url: disturbed.checkpoint).load(large).epochs.count == result.epochs.count)
  }

  @Test func `checkpoints of a ResNet-18 are more than ten epochs of 11 seconds apart`() {
    var trial = TrainingSamples.trial(TrainingSamples.light())
    #expect(Checkpoint.interval(for: trial) == .seconds(30))
    trial.settings.model = .named("resnet18")
    #expect((.seconds(260)...Duration.seconds(280)).contains(Checkpoint.interval(for: trial)))
    trial.settings.model = .named("resnet50")
    trial.settings.averageDecay = 0.9
    #expect(Checkpoint.interval(for: trial) == .seconds(600))
  }

  @Test func `different trials give different results`() throws {
    let trials = TrainingSamples.trials([TrainingSamples.light()], trials: 2)
    let first = try TrialDirectory()
    let second = try TrialDirectory()
    #expect(try first.train(trials[0]) != second.train(trials[1]))
    #expect(try first.weights() != second.weights())
  }
}
