import Documents
import Foundation
import Models
import Studies
import TrialResults

/// A setting of a study that can explain why its models have learned nothing.
package enum SuspectSetting: Encodable, Sendable, Hashable {
  case mitigationWeight(mitigation: String)
  case frozenRandomWeights

  /// The last layer of a network is kept, although its file does not name the classes.
  case assumedClassOrder

  case smallSize, crop, intensityWindow
  case fewSteps, weightDecay, augmentation, labelSmoothing

  /// The training loss was far above that of guessing, or not finite.
  case highLearningRate

  /// The training loss has not moved, and the rate is tiny or no other setting explains that.
  case ineffectiveLearningRate

  /// Returns the settings that are suspect in most trials of an arm. Pruned trials count as well: a few survivors say
  /// nothing about the settings that were pruned.
  static func all(of records: [TrialRecord]) -> [SuspectSetting] {
    let byTrial = records.filter { [.done, .pruned, .diverged].contains($0.state) }.map {
      $0.inputSuspects + $0.trainingSuspects
    }
    return byTrial.joined().uniqued().filter { suspect in 2 * byTrial.count { $0.contains(suspect) } > byTrial.count }
  }
}

extension TrialRecord {
  /// The number of steps below which gradient descent at the default learning rates may have had no effect yet.
  private static let minStepCount = 100

  /// The side in pixels below which a `size` counts as small.
  private static let minSide = 64

  /// The settings that can hide the class from a model, however far its training loss falls.
  fileprivate var inputSuspects: [SuspectSetting] {
    let settings = trial.settings
    let data = trial.experiment.source.customDataset?.settings
    let hasWindow = if case .range = data?.intensities { true } else { false }
    let others: [(SuspectSetting, applies: Bool)] = [
      (.frozenRandomWeights, trial.experiment.freezesRandomWeights(settings)),
      (.assumedClassOrder, settings.weights?.assumptions.contains(.classes) == true),
      (.smallSize, data?.size.map { min($0.rows, $0.columns) < Self.minSide } == true),
      (.crop, data?.crop != nil),
      (.intensityWindow, hasWindow),
    ]
    let weighted = settings.mitigations.filter { $0.type.fields.contains(.weight) && $0.weight > 0 }
    return weighted.map { .mitigationWeight(mitigation: $0.type.name) } + others.filter(\.applies).map(\.0)
  }

  /// The settings that can keep gradient descent from fitting the training images; none if it has fitted them.
  fileprivate var trainingSuspects: [SuspectSetting] {
    let settings = trial.settings
    let losses = result?.epochs.map(\.trainingLoss) ?? []
    if state == .diverged, !settings.isLinearProbe { return [.highLearningRate] }
    guard state == .done, !settings.isLinearProbe, let first = losses.first, let last = losses.last else { return [] }
    // Only for plain cross-entropy is the loss of guessing known. The first epoch's loss is a poor substitute: it may
    // be far higher if the learning rate is too high, and far lower if epochs are long.
    let isPlain = settings.classificationLoss == .crossEntropy && settings.mitigations.isEmpty
    let guessing = isPlain ? log(Double(trial.experiment.source.format.classes.count)) : first
    guard last > 0.9 * guessing || !isPlain else { return [] }
    let stepCount = losses.count * ((trial.experiment.images.training + settings.batchSize - 1) / settings.batchSize)
    let candidates: [(SuspectSetting, applies: Bool)] = [
      (.highLearningRate, losses.contains { $0 > 2 * guessing }),
      (.fewSteps, stepCount < Self.minStepCount),
      // Each step shrinks the weights by the product of the learning rate and the weight decay.
      (.weightDecay, settings.learningRate * settings.weightDecay * Double(stepCount) > 1),
      (.augmentation, settings.augmentation.changesImages),
      (.labelSmoothing, settings.labelSmoothing >= 0.5),
    ]
    let suspects = candidates.filter(\.applies).map(\.0)
    // Every other cause leaves the loss flat as well. Beside one, the rate is suspect only if all steps together are
    // too small to move the weights.
    let isFlat = last > 0.9 * guessing && (isPlain || losses.count > 1)
    let isRateSuspect = (suspects.isEmpty && inputSuspects.isEmpty) || settings.learningRate * Double(stepCount) < 1e-3
    return suspects + (isFlat && isRateSuspect ? [.ineffectiveLearningRate] : [])
  }
}
