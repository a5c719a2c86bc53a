import Autodiff
import Images
import Kernels
import Mitigations
import Networks
import Studies

/// Estimates how long trials take on this machine, without training them: it measures a forward pass of each network,
/// and counts the passes that the trials need.
package struct DurationEstimate {
  /// The costs of other work, in forward passes per image. Rough values, which suit the compact network.
  private enum Cost {
    static let trainingStep = 3.5

    /// A factor of `trainingStep` for mitigations that run all layers again.
    static let secondPass = 2.0

    static let heatmaps = 2.0

    /// The tests with exchanged regions, and on the variants of the test images.
    static let robustness = 4.0
  }

  private static let batchSize = 4

  private var secondsByNetwork: [[String]: Double] = [:]

  /// The experiments and weights whose features are counted already.
  private var storedFeatures: Set<[String?]> = []

  package init() {}

  /// The time on one core. Features that trials share count only for the first one.
  package mutating func seconds(of trial: Trial) -> Double {
    let network = trial.trainedNetwork
    let counts = trial.experiment.images
    let epochs = Double(trial.arm.epochs)
    let evaluated = Double(counts.validation + counts.test)
    let hasSecondPass = trial.arm.mitigations.contains { $0.implementation.input == .allLayers }
    let step = Cost.trainingStep * (hasSecondPass ? Cost.secondPass : 1)
    var passes = epochs * (Double(counts.training) * step + Double(counts.validation)) + evaluated * Cost.heatmaps
    if trial.featurePlan != .recomputed {
      passes *= Self.trainedFraction(of: network)
      let key = [trial.experiment.name, trial.arm.weights?.digest, trial.arm.trainableLayers.rawValue]
      if !trial.arm.isPretrained || storedFeatures.insert(key).inserted {
        passes += Double(counts.training) + evaluated
      }
    }
    if !trial.experiment.source.format.segments.isEmpty { passes += evaluated * Cost.robustness }
    return passes * forwardSeconds(of: network)
  }

  /// Returns the fraction of the multiplications that come after the frozen layers.
  private static func trainedFraction(of network: Network) -> Double {
    let costs = network.layers.map { Double($0.multiplyAccumulates) }
    return costs.dropFirst(network.featureLayerIndex + 1).reduce(0, +) / max(costs.reduce(0, +), 1)
  }

  /// Returns the time of a forward pass per image.
  private mutating func forwardSeconds(of network: Network) -> Double {
    let key = [network.name, "\(network.inputShape)", "\(network.layers.count)"]
    if let seconds = secondsByNetwork[key] { return seconds }
    let parameters = network.initialParameters(seed: 0)
    let images = Tensor(repeating: 0.5, Shape([Self.batchSize] + network.inputShape.sizes))
    // The first pass also allocates memory.
    let durations = (0..<2).map { _ in ContinuousClock().measure { _ = network(images, parameters) } }
    let seconds = min(durations[0], durations[1]) / .seconds(Self.batchSize)
    secondsByNetwork[key] = seconds
    return seconds
  }
}
