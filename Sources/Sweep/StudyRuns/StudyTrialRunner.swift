import Cluster
import Coordination
import Datasets
import Files
import Foundation
import Kernels
import Networks
import Studies
import Training
import TrialResults

/// Decodes and trains trials, which are opaque data to the cluster. The trials of an external test classify images
/// instead.
package struct StudyTrialRunner: TrialRunner {
  private let imageCache: ImageCache
  private let weightsCache = WeightsCache()
  private let features: FeatureCache
  private let device: TrainingDevice
  private let build: String
  private let warnings: MachineWarnings
  private let chunkRunner = ChunkRunner()

  /// The function that is called on the trainer's thread between all batches, for tests that interrupt a trial there.
  package var didFinishBatch: @Sendable (TrialSession) -> Void = { _ in }

  /// - Parameter build: see `CurrentExecutable.buildID`.
  package init(
    datasets: DatasetStore = DatasetStore(), features: FeatureCache, device: TrainingDevice = .cpu, build: String,
    warnings: MachineWarnings = MachineWarnings()
  ) {
    imageCache = ImageCache(datasets: datasets)
    self.features = features
    self.device = device
    self.build = build
    self.warnings = warnings
  }

  package func run(_ session: TrialSession) throws -> TrialOutcome {
    warnings.send(to: session)
    switch try WorkerTask(payload: session.payload) {
    case .train(let trial): return try train(trial, in: session)
    case .classify(let chunk): return try chunkRunner.run(chunk, in: session)
    }
  }

  private func train(_ planned: Trial, in session: TrialSession) throws -> TrialOutcome {
    let trial: Trial = planned.awaitsSampler ? try session.answer(to: .trial) : planned
    if let reason = trial.rejectionReason { throw HeatsweepError("invalid trial: \(reason)") }
    let pretrainedWeights: PretrainedWeights?
    let images: TrialImages
    let loadingSeconds: Double
    do {
      if let set = trial.instructionSet { try InstructionSet.pin(set) }
      if trial.experiment.usesBFloat16, !BFloat16Product.isFast {
        session.log("this CPU has no bfloat16 instructions; the study's bfloat16 is emulated at the speed of float32")
      }
      pretrainedWeights = try weightsCache.weights(for: trial, remoteData: session.remoteData)
      let start = ContinuousClock.now
      images = try imageCache.images(for: trial, remoteData: session.remoteData) { line in
        if session.isCancelled { throw CancellationError() }
        session.report(fraction: 0, description: line, setupFraction: 0)
      }
      loadingSeconds = (ContinuousClock.now - start) / .seconds(1)
    } catch let error where error is InstructionSetError || error is WeightsError || error is ImageError {
      // Another machine may have the required CPU or files, so this is not a failure of the trial.
      throw WorkerFault("\(error)")
    }
    var trainer = TrialTrainer(
      trial: trial, images: images, pretrained: pretrainedWeights, directory: session.directory)
    trainer.stagingDirectory = session.stagingDirectory
    trainer.inheritedImages = try weightsCache.trainingImages(for: trial, remoteData: session.remoteData)
    trainer.featureCache = features
    features.share(through: session.fileExchange)
    trainer.warn = session.warnAboutMachine
    let progress = ProgressRelay { progress in
      session.report(
        fraction: progress.fraction, description: progress.description, setupFraction: progress.setupFraction)
    }
    trainer.reportProgress = { progress.report($0) }
    // The trainer polls for cancellation between all batches.
    trainer.isCancelled = {
      progress.didAdvance()
      didFinishBatch(session)
      return session.isCancelled
    }
    trainer.didSaveCheckpoint = { try session.didSaveCheckpoint($0) }
    trainer.didLoadCheckpoint = { session.log("continuing from \($0)") }
    trainer.shouldPrune = { epochs in
      let value = epochs.last?.selectionAccuracy ?? 0
      let isLast = trial.arm.isComplete(after: epochs)
      return try session.answer(to: .shouldPrune(epoch: epochs.count, value: value, isLast: isLast))
    }
    // A study for CPUs may have workers that could use a GPU.
    let device = trial.requiredDevice == .cpu ? .cpu : device
    var result = try device.run(trainer.run)
    result.loadingSeconds = loadingSeconds
    result.machine = .current
    result.machine?.gpu = device.gpu
    result.machine?.build = MachineInfo.shortened(build: build)
    if trial.arm.isAdaptive { result.sampledValues = trial.sampledValues }
    // A result without a test evaluation is from training that was not completed, which saves no weights.
    let outputFiles = result.test == nil ? [] : TrialResult.fileNames
    return TrialOutcome(
      payload: try JSONEncoder.stable.encode(result),
      reproducible: try JSONEncoder.stable.encode(result.reproduciblePart), kind: result.kind, outputFiles: outputFiles)
  }
}

extension TrialSession {
  /// Waits for the answer of the coordinator's `SearchService`.
  fileprivate func answer<Answer: Decodable>(to question: SearchQuery) throws -> Answer {
    try JSONDecoder().decode(Answer.self, from: query(question.text(trialID: trialID)))
  }
}

extension TrialResult {
  /// What the cluster knows about the result.
  var kind: ResultKind { divergence != nil ? .diverged : isPruned ? .pruned : .done }
}

extension MachineInfo {
  static func shortened(build: String) -> String {
    String(build.prefix(12))
  }
}
