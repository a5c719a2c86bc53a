import Autodiff
import Mitigations
import Models
import Networks
import Studies

/// A linear head on frozen layers. Its loss is convex, so that L-BFGS finds the best weights without any epochs.
struct LinearProbe {
  let settings: TrainingSettings
  let network: Network

  /// The terms that mitigations add to the loss.
  let penalties: [QuadraticPenalty]

  /// Returns the parameters with the mean of the last layers that fit some subsets of the images best.
  /// - Precondition: the network has a `lastLayerInputIndex`.
  func fitMean(_ fitted: FittedNetwork, to images: BatchedImages, subsets: [[Int]]) throws -> Parameters {
    guard let layer = network.lastLayerInputIndex else { preconditionFailure("the last layer is not linear") }
    var rows: [[Float]] = []
    try images.forEachBatch(for: [fitted]) { batch, _ in
      let inputs = try batch.output(of: layer, in: fitted).array
      rows += inputs.rows(ofLength: inputs.count / batch.count)
    }
    let regressions = subsets.map { subset in
      let classes = images.images.classIndices(subset)
      return LogisticRegression(
        inputs: Tensor([subset.count, rows[0].count], subset.flatMap { rows[$0] }), classes: classes,
        classWeights: ClassWeights.balanced.values(classIndices: classes, classCount: network.classCount),
        independentCount: subset.count, kernelPenalties: penalties)
    }
    let means = [regressions.map(\.kernel), regressions.map(\.bias)].map { (tensors: [Tensor]) -> Tensor in
      tensors.total * (1 / Float(tensors.count))
    }
    return try replacingLastLayer(of: fitted.parameters, by: means)
  }

  /// Returns the parameters with the head that fits some images best.
  /// - Throws: `Divergence`, and the errors of the device.
  func fit(_ parameters: Parameters, to training: ModelInput) throws -> Parameters {
    let classes = training.images.classIndices
    let offsets = settings.mitigations.logitOffsets(of: training.images)
    let regression = LogisticRegression(
      inputs: try training.headInputs(of: network, parameters),
      classes: Array(repeatElement(classes, count: training.versionCount).joined()),
      classWeights: settings.classWeights.values(classIndices: classes, classCount: network.classCount),
      independentCount: classes.count, offsets: Array(repeatElement(offsets, count: training.versionCount).joined()),
      kernelPenalties: penalties)
    return try replacingLastLayer(of: parameters, by: [regression.kernel, regression.bias])
  }

  private func replacingLastLayer(of parameters: Parameters, by kernelAndBias: [Tensor]) throws -> Parameters {
    let head = zip(network.headParameterNames.suffix(2), kernelAndBias)
    let fitted = parameters.replacing(Dictionary(uniqueKeysWithValues: head))
    try fitted.requireFinite(network.headParameterNames, after: "fitting the linear probe")
    return fitted
  }
}
