import Attribution
import Autodiff
import Networks
import Randomness
import Studies
import TrialResults

/// The state of a training run between two steps, which determines all further steps.
package struct TrainingState {
  package var parameters: Parameters

  /// The parameters of the best epoch; `nil` before the first epoch, and if the last epoch is kept.
  package var bestParameters: Parameters?

  package var optimizer: any Optimizer

  /// The moving average of the parameters; `nil` if the arm uses the parameters of the last step.
  package var average: WeightAverage?

  package var random: RandomGenerator

  /// The weights of a `ReweightedLoss`; `nil` without one, and before the first step.
  package var groupLogWeights: Tensor?

  package var epochs: [EpochResult] = []

  /// For each epoch of a shared network, the result of each label; otherwise empty.
  var labelEpochs: [[EpochResult]] = []

  /// The progress within the current epoch; `nil` between epochs.
  package var currentEpoch: EpochProgress?

  /// The precision of the steps of all attempts; `nil` before the first one.
  package var precision: TrainingPrecision?

  /// The times of all attempts until the state was saved.
  package var trainingSeconds = 0.0
  package var evaluationSeconds = 0.0

  package init(of trial: Trial, pretrained weights: PretrainedWeights? = nil) {
    let network = trial.network
    let parameters = network.initialParameters(
      seed: trial.weightSeed, pretrained: weights,
      lastLayer: trial.settings.lastLayerInit == .uniform ? .fanInUniform : .nearZero)
    self.init(of: trial, network: network, parameters: parameters)
  }

  /// Creates the state before the first step from some initial parameters.
  init(of trial: Trial, network: Network, parameters: Parameters) {
    self.parameters = parameters
    optimizer = trial.settings.newOptimizer
    if trial.settings.averageDecay > 0 {
      let values = parameters.values(of: trial.settings.updatedParameterNames(of: network))
      average = WeightAverage(decay: trial.settings.averageDecay, values: values)
    }
    random = RandomGenerator(seed: RandomGenerator.derive(trial.seed, "order"))
  }

  /// The parameters of the model that is validated, tested and saved.
  package var evaluatedParameters: Parameters { average.map { parameters.replacing($0.values) } ?? parameters }
}

extension Trial {
  /// The seed of the initial weights.
  var weightSeed: UInt64 { RandomGenerator.derive(seed, "weights") }
}

package struct EpochProgress: Codable, Sendable, Equatable {
  /// The state before the images were shuffled. A resumed run shuffles them again, with the same result.
  package let random: RandomGenerator

  package var completedBatches = 0
  package var lossSum = 0.0
  package var correctCount = 0

  /// The sums of each label of a shared network; otherwise `nil`.
  var labels: [LabelSums]?

  /// The norms of the gradients for the first batch, before its update; `nil` without a heatmap term.
  package var gradientNorms: GradientNorms?
}
