import Autodiff
import Evaluation
import Images
import Models
import Networks
import Randomness
import Statistics
import Studies

/// Lets all heads on the same frozen layers be evaluated on the same edited images, whose features are computed once.
///
/// A `RobustnessTest` takes its regions from the images that are most typical of their classes. If each head chose
/// these, no two would get the same images. A linear probe on the frozen layers therefore chooses for all. It has no
/// mitigation, and so learns the shortcuts that these layers offer.
final class SharedEvaluation: SharedFeatures {
  /// The probe only ranks images, and each trial fits it again, so that it has to be cheap.
  private static let maxProbeImageCount = 512

  private let trial: Trial
  private let sets: ImageSets
  private let weights: PretrainedWeights?
  private let stored: StoredFeatures
  private var probe: (network: FittedNetwork, regression: LogisticRegression)?

  /// Returns `nil` unless `TrainingSettings.trainsPretrainedHead`.
  init?(of trial: Trial, sets: ImageSets, pretrained weights: PretrainedWeights?, stored: StoredFeatures) {
    guard trial.settings.trainsPretrainedHead else { return nil }
    self.trial = trial
    self.sets = sets
    self.weights = weights
    self.stored = stored
  }

  func outputs(of edited: [ImageDataset], position: (first: Int, total: Int)) -> (Range<Int>) -> any StoredOutputs {
    stored.outputs(ofEdited: edited, from: sets, position: position)
  }

  func probeDecisions(for batch: ImageBatch) throws -> [Decision] {
    let (network, regression) = try probe ?? fitProbe()
    probe = (network, regression)
    let classCount = sets.training.format.classes.count
    let logits = matrixProduct(try headInputs(of: batch, in: network), regression.kernel, bias: regression.bias).array
    return Decision.all(logits: logits, classCount: classCount, operatingPoint: OperatingPoint(classCount: classCount))
  }

  /// Fits the probe to some training images. It depends neither on the trial's seed nor on its mitigations.
  private func fitProbe() throws -> (network: FittedNetwork, regression: LogisticRegression) {
    let backbone = trial.baseNetwork
    let network = FittedNetwork(
      backbone, backbone.initialParameters(seed: trial.imageSeed, pretrained: weights),
      lastFrozenLayer: backbone.headInputIndex)
    var random = RandomGenerator(seed: RandomGenerator.derive(trial.imageSeed, "probe"))
    let chosen = random.permutation(of: sets.training.count).prefix(Self.maxProbeImageCount).sorted()
    let training = stored.batches(.training, of: sets)
    let rows = try ImageBatch.ranges(chosen.count, for: [network]).flatMap { range in
      try headInputs(of: training.batch(Array(chosen[range])), in: network).array
    }
    let classes = sets.training.classIndices(chosen)
    let classWeights = ClassWeights.balanced.values(
      classIndices: classes, classCount: sets.training.format.classes.count)
    let regression = LogisticRegression(
      inputs: Tensor([chosen.count, rows.count / chosen.count], rows), classes: classes, classWeights: classWeights,
      independentCount: chosen.count)
    return (network, regression)
  }

  /// Returns a row per image.
  private func headInputs(of batch: ImageBatch, in network: FittedNetwork) throws -> Tensor {
    let inputs = try batch.output(of: network.headInputIndex, in: network)
    return inputs.reshaped([batch.count, inputs.shape.count / batch.count])
  }
}
