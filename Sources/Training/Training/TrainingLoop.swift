import Foundation
import Kernels
import Networks
import Studies
import TrialResults

/// Trains a network by gradient descent, an epoch at a time.
struct TrainingLoop {
  /// Reading a loss waits for the device, so those of several steps are read at once.
  private static let stepsPerReading = 10

  private let settings: TrainingSettings
  private let network: Network
  private let loader: DataLoader
  private let step: TrainingStep
  private let delegate: any TrainerDelegate

  init(trial: Trial, network: Network, loader: DataLoader, usesMixedPrecision: Bool, delegate: any TrainerDelegate) {
    self.network = network
    self.loader = loader
    self.delegate = delegate
    settings = trial.settings
    step = TrainingStep(trial: trial, network: network, loader: loader, usesMixedPrecision: usesMixedPrecision)
  }

  /// Trains on the batches of an epoch, or on the rest of them if the state has a `currentEpoch`.
  /// - Parameters:
  ///   - epoch: the index of the epoch, from 0.
  ///   - recorder: `nil` for a training that is neither shown nor resumed.
  /// - Throws: `CancellationError`, `Divergence`, and the errors of the recorder and the device.
  @discardableResult
  func train(epoch: Int, _ state: inout TrainingState, recorder: TrainingRecorder?) throws -> EpochProgress {
    var progress = state.currentEpoch ?? EpochProgress(random: state.random)
    // In an interrupted epoch, this restores the order of the images.
    state.random = progress.random
    let firstIndex = progress.completedBatches
    var unread: [TrainingStep.Result] = []
    let batches = loader.shuffledIndices(using: &state.random).dropFirst(firstIndex)
    try loader.forEachBatch(batches, epoch: epoch) { index, batch in
      let isCancelled = delegate.isCancelled()
      if let recorder, index > firstIndex, isCancelled || recorder.isCheckpointDue {
        try read(&unread, into: &progress, epoch: epoch)
        try recorder.save(state, during: progress)
      }
      if isCancelled { throw CancellationError() }
      recorder?.willTrain()
      if index == 0, recorder != nil { progress.gradientNorms = step.gradientNorms(state, on: batch) }
      unread.append(step.run(&state, on: batch))
      state.precision = (step.usesMixedPrecision ? TrainingPrecision.mixed : .float32).joined(with: state.precision)
      if index.isMultiple(of: Self.stepsPerReading) {
        let loss = String(format: "%.3f", try read(&unread, into: &progress, epoch: epoch))
        let epochs = Double(epoch) + Double(index) / Double(loader.batchCount)
        recorder?.report(epochs: epochs, "\(settings.title(ofEpoch: epoch)), loss \(loss)")
      }
    }
    try read(&unread, into: &progress, epoch: epoch)
    try state.parameters.requireFinite(settings.updatedParameterNames(of: network), after: "epoch \(epoch + 1)")
    state.currentEpoch = nil
    return progress
  }

  /// Returns the parameters after all epochs of a short training, which is neither validated, shown nor resumed.
  func trainedParameters(from initial: TrainingState) throws -> Parameters {
    var state = initial
    for epoch in 0..<settings.epochs {
      try train(epoch: epoch, &state, recorder: nil)
    }
    return state.evaluatedParameters
  }

  /// Moves the results of steps into the progress of their epoch, and returns the latest loss.
  @discardableResult
  private func read(_ results: inout [TrainingStep.Result], into progress: inout EpochProgress, epoch: Int) throws
    -> Double
  {
    let values = try checkingDevice { results.map { $0.read() } }
    for (result, value) in zip(results, values) {
      guard value.loss.isFinite else {
        let step = "step \(progress.completedBatches + 1)/\(loader.batchCount)"
        throw Divergence(reason: "the loss is not finite in \(settings.title(ofEpoch: epoch)), \(step)")
      }
      progress.completedBatches += 1
      progress.lossSum += value.loss * Double(result.classes.count)
      progress.correctCount += value.correctCount
      if let (batch, logits) = result.labels { progress.labels = batch.add(logits, to: progress.labels) }
    }
    results = []
    return values.last?.loss ?? 0
  }
}

extension TrainingSettings {
  /// Returns the name of an epoch in messages, such as `epoch 2/4` for the index 1.
  func title(ofEpoch index: Int) -> String {
    "epoch \(index + 1)/\(epochs)"
  }
}

/// Ends a training whose loss or weights are not finite.
struct Divergence: Error {
  /// The reason for the divergence, as a clause for `TrialResult.divergence`.
  let reason: String
}

extension Parameters {
  /// Throws the error of the device if it has one, and otherwise `Divergence` unless some parameters are finite.
  func requireFinite(_ names: [String], after step: String) throws {
    let areFinite = try checkingDevice { names.map { self[$0].buffer }.areFinite }
    guard areFinite else { throw Divergence(reason: "a weight is not finite after \(step)") }
  }
}
