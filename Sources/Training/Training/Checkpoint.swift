import Autodiff
import Files
import Foundation
import Networks
import Randomness
import Studies
import TrialResults

/// A checkpoint of a training run: a safetensors file with everything but the tensors as metadata, and with a digest.
package struct Checkpoint {
  private static let bestPrefix = "best/"

  /// The traffic that a worker's checkpoints may cause. Ten workers then take 4 % of a gigabit link.
  private static let bytesPerSecond = 500_000.0

  /// With this variable, the programs that tests start save checkpoints from the first step on.
  private static let testVariable = "HEATSWEEP_TEST_CHECKPOINTS"

  private struct Metadata: Codable {
    let trialID: String

    /// See `Trial.identity`. A checkpoint that was saved with other settings is never resumed. It is `nil` before
    /// version 6.0, whose identities are no longer computed, and whose trials may have been renamed.
    let trialIdentity: String?

    let trainingVersion: Int
    let optimizerSteps: Int
    let random: RandomGenerator
    let epochs: [EpochResult]
    let labelEpochs: [[EpochResult]]?
    let currentEpoch: EpochProgress?
    let groupLogWeights: [Float]?
    let precision: TrainingPrecision?
    let trainingSeconds: Double
    let evaluationSeconds: Double

    /// The first value that no training can have saved; `nil` if there is none. Another worker may have made it up.
    var rejectionReason: String? {
      // No training takes as many steps, and counting on from there cannot overflow.
      let counts = 0...1 << 40
      let seconds = 0...TrialResult.maxSeconds
      let errors = [
        counts.error(for: optimizerSteps, of: "optimizerSteps"),
        counts.error(for: currentEpoch?.completedBatches ?? 0, of: "completedBatches"),
        counts.error(for: currentEpoch?.correctCount ?? 0, of: "correctCount"),
        seconds.error(for: trainingSeconds, of: "trainingSeconds"),
        seconds.error(for: evaluationSeconds, of: "evaluationSeconds"),
      ]
      return (errors + epochs.map(\.rejectionReason)).firstError
    }
  }

  private static let averagePrefix = "ema/"

  package let url: URL

  package init(url: URL) {
    self.url = url
  }

  /// Returns the size in bytes that the checkpoints of a trial cannot exceed.
  package static func maxSize(for trial: Trial) -> Int {
    let branch = trial.withAllOutputs.branches[0]
    let metadataSize = trial.maxHistorySize + branch.experiment.source.format.subgroupCount * 20
    return branch.maxFileSize(copies: copies(for: branch.settings)) + metadataSize
  }

  /// Returns the time between the checkpoints of a trial at which they amount to `bytesPerSecond`, but at least 30
  /// seconds, and at most 10 minutes, which limits the work that a crash destroys.
  package static func interval(for trial: Trial) -> Duration {
    if ProcessInfo.processInfo.environment[testVariable] == "1" { return .zero }
    let branch = trial.branches[0]
    let network = branch.network
    let names = Set(branch.settings.updatedParameterNames(of: network))
    let count = network.parameterDeclarations.filter { names.contains($0.name) }.reduce(0) { $0 + $1.shape.count }
    let size = count * MemoryLayout<Float>.size * copies(for: branch.settings)
    return .seconds(min(max(Double(size) / bytesPerSecond, 30), 600))
  }

  /// The weights and two moments of the optimizer, then the weights of the best epoch and the moving average.
  private static func copies(for settings: TrainingSettings) -> Int {
    3 + (settings.keep == .best ? 1 : 0) + (settings.averageDecay > 0 ? 1 : 0)
  }

  package func save(_ state: TrainingState, of trial: Trial) throws {
    let metadata = Metadata(
      trialID: trial.id, trialIdentity: trial.identity, trainingVersion: TrainingVersion.current,
      optimizerSteps: state.optimizer.state.steps, random: state.random,
      epochs: state.epochs, labelEpochs: state.labelEpochs.isEmpty ? nil : state.labelEpochs,
      currentEpoch: state.currentEpoch, groupLogWeights: state.groupLogWeights?.array,
      precision: state.precision, trainingSeconds: state.trainingSeconds, evaluationSeconds: state.evaluationSeconds)
    let text = String(decoding: try JSONEncoder.stable.encode(metadata), as: UTF8.self)
    // Frozen weights are not stored, since they equal the initial ones.
    let names = trial.settings.updatedParameterNames(of: trial.network)
    let parameters = names.map { (name: $0, tensor: state.parameters[$0]) }
    let best = state.bestParameters.map { best in names.map { (name: Self.bestPrefix + $0, tensor: best[$0]) } } ?? []
    let slots = state.optimizer.state.slots.sorted { $0.key < $1.key }.map { (name: $0.key, tensor: $0.value) }
    let averages = (state.average?.values ?? [:]).sorted { $0.key < $1.key }.map {
      (name: Self.averagePrefix + $0.key, tensor: $0.value)
    }
    let tensors = parameters + best + slots + averages
    try Safetensors(tensors: tensors, metadata: ["progress": text]).withDigest.write(to: url)
  }

  package func load(_ trial: Trial, pretrained weights: PretrainedWeights? = nil) throws -> TrainingState {
    let file = try Safetensors(contentsOf: url)
    guard let text = file.metadata["progress"], file.metadata[Safetensors.digestKey] != nil else {
      throw error("missing metadata \"progress\" or \"\(Safetensors.digestKey)\"")
    }
    guard file.hasValidDigest else { throw error("the digest does not match the contents") }
    let metadata = try metadata(text)
    guard metadata.trialIdentity ?? trial.identity == trial.identity else {
      throw error("it belongs to another trial, \(metadata.trialID)")
    }
    if let reason = (0...trial.settings.epochs).error(for: metadata.epochs.count, of: "epochs") { throw error(reason) }
    let labelEpochs = metadata.labelEpochs ?? []
    guard labelEpochs.areResultsOfLabels(in: trial),
      trial.sharedLabelIndex == nil || labelEpochs.count == metadata.epochs.count,
      metadata.currentEpoch?.labels?.areSums(ofLabelsIn: trial) != false
    else { throw error("expected results for each label") }
    // A model that two versions have trained would be comparable with no other.
    guard metadata.trainingVersion == TrainingVersion.current else {
      throw error("it has training version \(metadata.trainingVersion), and this program \(TrainingVersion.current)")
    }
    var state = TrainingState(of: trial, pretrained: weights)
    let initial = state.parameters
    let names = trial.settings.updatedParameterNames(of: trial.network)

    func tensors(prefix: String) throws -> [String: Tensor] {
      var tensors: [String: Tensor] = [:]
      for name in names {
        guard let tensor = file[prefix + name], tensor.shape == initial[name].shape else {
          throw error("missing tensor \"\(prefix)\(name)\" of shape \(initial[name].shape)")
        }
        guard tensor.buffer.isFinite else { throw error("the tensor \"\(prefix)\(name)\" is not finite") }
        tensors[name] = tensor
      }
      return tensors
    }

    state.parameters = initial.replacing(try tensors(prefix: ""))
    if file.tensors.contains(where: { $0.name.hasPrefix(Self.bestPrefix) }) {
      state.bestParameters = initial.replacing(try tensors(prefix: Self.bestPrefix))
    }
    if state.average != nil { state.average?.values = try tensors(prefix: Self.averagePrefix) }
    let parameterNames = Set(state.parameters.names)
    let slots = file.tensors.filter { tensor in
      !parameterNames.contains(tensor.name)
        && !tensor.name.hasPrefix(Self.bestPrefix) && !tensor.name.hasPrefix(Self.averagePrefix)
    }
    // The kernels of the optimizers do not check sizes.
    for (slot, tensor) in slots {
      let name = OptimizerState.parameterName(ofSlot: slot)
      guard parameterNames.contains(name), tensor.shape == initial[name].shape else {
        throw error("the tensor \"\(slot)\" does not have the name and the shape of a parameter")
      }
    }
    state.optimizer.state = OptimizerState(
      steps: metadata.optimizerSteps, slots: Dictionary(slots.map { ($0.name, $0.tensor) }, uniquingKeysWith: { $1 }))
    if let weights = metadata.groupLogWeights {
      guard weights.count == trial.experiment.source.format.subgroupCount else {
        throw error("expected a weight per group")
      }
      state.groupLogWeights = Tensor([1, weights.count], weights)
    }
    state.random = metadata.random
    state.epochs = metadata.epochs
    state.labelEpochs = labelEpochs
    state.currentEpoch = metadata.currentEpoch
    state.precision = metadata.precision
    state.trainingSeconds = metadata.trainingSeconds
    state.evaluationSeconds = metadata.evaluationSeconds
    return state
  }

  private func error(_ reason: String) -> WeightsError {
    WeightsError("\(url.path): unusable checkpoint: \(reason)")
  }

  private func metadata(_ text: String) throws -> Metadata {
    guard let metadata = try? JSONDecoder().decode(Metadata.self, from: Data(text.utf8)) else {
      throw error("cannot decode the metadata \"progress\"")
    }
    if let reason = metadata.rejectionReason { throw error(reason) }
    return metadata
  }

  /// Reads only the file's header, and does not verify its digest.
  private func metadataInHeader() throws -> Metadata {
    let header = try Safetensors(data: Safetensors.contents(of: url), name: url.path) { _ in false }
    return try metadata(header.metadata["progress", default: ""])
  }

  package func trainingVersion() throws -> Int {
    try metadataInHeader().trainingVersion
  }
}
