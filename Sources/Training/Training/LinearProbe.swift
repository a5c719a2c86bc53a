import Autodiff
import Mitigations
import Models
import Networks
import Studies

/// A linear head on frozen layers. Its loss is convex, so that L-BFGS finds the best weights without any epochs.
struct LinearProbe {
  let arm: Arm
  let network: Network

  /// The terms that mitigations add to the loss.
  let penalties: [QuadraticPenalty]

  /// Returns the parameters with the head that fits some images best.
  /// - Throws: `Divergence`, and the errors of the device.
  func fit(_ parameters: Parameters, to training: ModelInput) throws -> Parameters {
    let classes = training.images.classIndices
    let offsets = arm.mitigations.logitOffsets(of: training.images)
    let regression = LogisticRegression(
      inputs: try training.headInputs(of: network, parameters),
      classes: Array(repeatElement(classes, count: training.versionCount).joined()),
      classWeights: arm.classWeights.values(classIndices: classes, classCount: network.classCount),
      independentCount: classes.count, offsets: Array(repeatElement(offsets, count: training.versionCount).joined()),
      kernelPenalties: penalties)
    let head = zip(network.headParameterNames, [regression.kernel, regression.bias])
    let fitted = parameters.replacing(Dictionary(uniqueKeysWithValues: head))
    try fitted.requireFinite(network.headParameterNames, after: "fitting the linear probe")
    return fitted
  }
}
