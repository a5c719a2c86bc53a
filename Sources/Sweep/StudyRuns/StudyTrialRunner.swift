import Cluster
import Coordination
import Datasets
import Files
import Foundation
import Images
import Kernels
import Networks
import Studies
import Training
import TrialResults

/// Decodes and trains trials, which are opaque data to the cluster. Also applies their stored models.
package struct StudyTrialRunner: TrialRunner {
  private let imageCache: ImageCache
  private let weightsCache = WeightsCache.shared
  private let features: FeatureCache
  private let device: TrainingDevice
  private let buildID: String
  private let warnings: MachineWarningForwarder
  private let chunkRunner = ChunkRunner()

  /// A hook that is called on the trainer's thread after each batch, for tests that interrupt a trial there.
  package var didFinishBatch: @Sendable (TrialSession) -> Void = { _ in }

  package init(
    datasets: DatasetStore = DatasetStore(), features: FeatureCache, device: TrainingDevice = .cpu,
    build buildID: String, warnings: MachineWarningForwarder = MachineWarningForwarder()
  ) {
    imageCache = ImageCache(datasets: datasets)
    self.features = features
    self.device = device
    self.buildID = buildID
    self.warnings = warnings
  }

  package func run(_ session: TrialSession) throws -> TrialOutcome {
    warnings.setSession(session)
    switch try WorkerTask(payload: session.payload) {
    case .train(let trial): return try train(trial, in: session)
    case .classify(let chunk): return try device.infer { try chunkRunner.run(chunk, in: session) }
    case .apply(let task):
      do {
        return try apply(task, in: session)
      } catch let fault as WorkerFault {
        // A fault would requeue the task without end, although the coordinator can do it.
        throw HeatsweepError("\(fault)")
      }
    }
  }

  private func apply(_ task: ModelTask, in session: TrialSession) throws -> TrialOutcome {
    let trial = task.record.trial
    try trial.pinInstructionSet()
    let trainer = try loadTrainer(for: trial, in: session).0
    let file = try StoredModel(task.record).file(in: session)
    let model = try trial.model(contentsOf: file, remoteData: session.remoteData)
    let test = try imageCache.images(for: trial, remoteData: session.remoteData).test
    let output = try device(for: trial).infer { try task.run(on: model, test: test) { trainer } }
    let payload = try JSONEncoder.stable.encode(output)
    return TrialOutcome(payload: payload, reproducible: payload, kind: .done)
  }

  /// A study with `device: cpu` runs on the CPU even if this worker has a GPU.
  private func device(for trial: Trial) -> TrainingDevice {
    trial.requiredDevice == .cpu ? .cpu : device
  }

  private func train(_ planned: Trial, in session: TrialSession) throws -> TrialOutcome {
    let trial: Trial = planned.hasUnsampledValues ? try session.ask(.trial) : planned
    if let reason = trial.rejectionReason { throw HeatsweepError("invalid trial: \(reason)") }
    try trial.pinInstructionSet()
    if trial.experiment.usedPrecision == .bfloat16, !BFloat16Product.isFast {
      session.log("this CPU has no bfloat16 instructions; the study's bfloat16 is emulated at the speed of float32")
    }
    var (trainer, imageLoadingTime) = try loadTrainer(for: trial, in: session)
    trainer.stagingDirectory = session.stagingDirectory
    trainer.pretrainingImages = try weightsCache.trainingImages(for: trial, remoteData: session.remoteData)
    trainer.dataset = try imageCache.dataset(ofLabelsIn: trial, remoteData: session.remoteData)
    if trial.sharedNetworkIdentity != nil, let peer = try session.ask(.sharedModel) as StoredModel? {
      do {
        trainer.sharedModel = try peer.file(in: session)
        session.log("taking the network of \(peer.trialID)")
      } catch let error where error is HeatsweepError || error is FileError {
        session.log("the network of \(peer.trialID) is trained again: \(error)")
      }
    }
    let usedDevice = device(for: trial)
    trainer.usesMixedPrecision = trial.allowsMixedPrecision && usedDevice.hasBFloat16
    var result = try usedDevice.run(trainer.run)
    var machine = MachineInfo.current
    machine.gpu = usedDevice.gpu
    machine.hasBFloat16 = usedDevice.hasBFloat16
    machine.build = MachineInfo.shortened(build: buildID)
    result.machine = machine
    result.loadingSeconds = imageLoadingTime / .seconds(1)
    if trial.hasDeferredValues { result.sampledValues = trial.sampledValues }
    return try result.outcome()
  }

  /// Returns a trainer with the images and pretrained weights of a trial, and the time that the images took to load.
  private func loadTrainer(for trial: Trial, in session: TrialSession) throws -> (TrialTrainer, Duration) {
    do {
      let weights = try weightsCache.weights(for: trial, remoteData: session.remoteData)
      let start = ContinuousClock.now
      let images = try imageCache.images(for: trial, remoteData: session.remoteData, progress: session.reportSetup)
      let duration = ContinuousClock.now - start
      var trainer = TrialTrainer(trial: trial, images: images, pretrained: weights, directory: session.directory)
      trainer.featureCache = features
      trainer.delegate = SessionDelegate(trial: trial, session: session, didFinishBatch: didFinishBatch)
      features.share(through: session.fileExchange)
      return (trainer, duration)
    } catch let error where error is WeightsError || error is ImagesUnavailableError {
      // Another machine may have the files, so this is not a failure of the trial.
      throw WorkerFault("\(error)")
    }
  }
}

/// Routes a trainer's progress, checkpoints and pruning through the session of its trial.
private final class SessionDelegate: TrainerDelegate {
  private let trial: Trial
  private let session: TrialSession
  private let didFinishBatch: (TrialSession) -> Void
  private let relay: ProgressRelay
  private var reportedEpochCount = 0

  init(trial: Trial, session: TrialSession, didFinishBatch: @escaping (TrialSession) -> Void) {
    self.trial = trial
    self.session = session
    self.didFinishBatch = didFinishBatch
    relay = ProgressRelay {
      session.report(fraction: $0.fraction, description: $0.description, setupFraction: $0.setupFraction)
    }
  }

  /// The trainer asks after each batch, so this doubles as a heartbeat.
  func isCancelled() -> Bool {
    relay.sendHeartbeatIfDue()
    didFinishBatch(session)
    return session.isCancelled
  }

  func shouldPrune(after epochs: [EpochResult]) throws -> Bool {
    let validationScore = epochs.last?.score.value ?? 0
    let isLast = trial.settings.isComplete(after: epochs)
    return try session.ask(.shouldPrune(epoch: epochs.count, value: validationScore, isLast: isLast))
  }

  func didProgress(_ progress: TrialProgress) {
    relay.report(progress)
  }

  func didFinish(_ epochs: [EpochResult]) {
    let new = epochs.indices.dropFirst(reportedEpochCount)
    session.report(new.map { ReportedEpoch(epochs[$0], number: $0 + 1, of: trial) })
    reportedEpochCount = max(reportedEpochCount, epochs.count)
  }

  func didSaveCheckpoint(_ name: String) throws {
    try session.didSaveCheckpoint(name)
  }

  func didLoadCheckpoint(_ name: String) {
    session.log("continuing from \(name)")
  }

  func warn(_ line: String) {
    session.warnAboutMachine(line)
  }
}

extension Trial {
  /// Makes this process compute with the instruction set that the study requires, if any.
  func pinInstructionSet() throws(WorkerFault) {
    do {
      if let instructionSet { try InstructionSet.pin(instructionSet) }
    } catch {
      // Another machine may have the required CPU, so this is not a failure of the trial.
      throw WorkerFault("\(error)")
    }
  }
}

extension TrialSession {
  /// Sends a query to the coordinator's `SearchService`, and waits for the answer.
  fileprivate func ask<Answer: Decodable>(_ question: SearchQuery) throws -> Answer {
    try JSONDecoder().decode(Answer.self, from: query(question.text(trialID: trialID)))
  }
}

extension TrialResult {
  var kind: ResultKind {
    if divergence != nil { return .diverged }
    return isPruned ? .pruned : .done
  }

  /// Returns the result in the form in which it is sent to the coordinator.
  fileprivate func outcome() throws -> TrialOutcome {
    TrialOutcome(
      payload: try JSONEncoder.stable.encode(self), reproducible: try JSONEncoder.stable.encode(reproduciblePart),
      kind: kind, outputFiles: outputFiles)
  }
}

extension MachineInfo {
  static func shortened(build: String) -> String {
    String(build.prefix(12))
  }
}
