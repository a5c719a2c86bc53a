import Attribution
import Autodiff
import Kernels
import Mitigations
import Models
import Networks
import Randomness
import Studies

extension HeadTraining {
  /// Returns the parameters of a network after its head was trained on some images.
  /// - Parameter seed: the seed of the dropout, if the head has any.
  /// - Throws: `CancellationError`, `Divergence`, and the errors of the device.
  func run(
    _ fitted: FittedNetwork, on images: BatchedImages, seed: UInt64, delegate: any TrainerDelegate
  ) throws -> Parameters {
    let network = fitted.network
    let names = network.headParameterNames
    let classes = images.images.classIndices
    var rows: [[Float]] = []
    try images.forEachBatch { batch, _ in
      rows += try batch.output(of: network.headInputIndex, in: fitted).array.rows(
        ofLength: network.headInputShape.count)
    }
    let weights = ClassWeights.balanced.values(classIndices: classes, classCount: network.classCount)
    let loss = ClassificationLossKind.crossEntropy.loss(classWeights: weights)
    var optimizer = Adam(weightDecay: weightDecay)
    var random = RandomGenerator(seed: RandomGenerator.derive(seed, "order"))
    var parameters = fitted.parameters
    for step in 0..<steps {
      if delegate.isCancelled() { throw CancellationError() }
      let order = random.permutation(of: classes.count)
      let inputs = Tensor(Shape([order.count] + network.headInputShape.sizes), order.flatMap { rows[$0] })
      let variables = parameters.requiringGradients(for: names)
      let mode = TrainingMode(seed: RandomGenerator.derive(seed, "step", "\(step)"))
      let outputs = network.forwardFromHeadInput(inputs, variables, training: mode)
      let value = loss(logits: outputs.logits, classes: order.map { classes[$0] })
      let gradients = gradient(of: value, wrt: names.map { variables[$0] }, isDifferentiable: false)
      let rate = learningRate * LearningRateSchedule.warmupLinearDecay.factor(step: step, of: steps)
      optimizer.update(&parameters, gradients: zip(names, gradients).map { (name: $0, gradient: $1) }) { _ in rate }
      for (name, statistic) in outputs.runningStatistics {
        parameters[name] = statistic
      }
    }
    try parameters.requireFinite(names, after: "retraining the head")
    return parameters
  }
}
