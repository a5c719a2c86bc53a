import Autodiff
import Kernels
import Models
import Networks

/// Cells of a feature map and what they show, from which a localizer learns.
package struct CellExamples: Sendable {
  /// The features, cells x channels.
  private var inputs: [Float] = []

  /// The probabilities of the background and of each region, times the weight of the cell: cells x (1 + regions).
  private var targets: [Float] = []

  /// The log-odds by which the target of each cell overstates the regions. They are added only in the fit.
  private var excesses: [Float] = []

  package var count: Int { excesses.count }

  /// A linear layer gains nothing from more iterations.
  private static let maxIterations = 40

  /// The weight of the squared weights beside the mean loss of the cells.
  package var penalty: Float

  init(penalty: Float) {
    self.penalty = penalty
  }

  /// - Parameters:
  ///   - target: the probabilities of the background and of each region, times the weight of the cell.
  ///   - excess: the log-odds by which such targets overstate the regions.
  package mutating func append(_ features: ArraySlice<Float>, target: some Sequence<Float>, excess: Float = 0) {
    inputs += features
    targets += target
    excesses.append(excess)
  }

  /// The same cells, all of which show the background.
  package var asBackground: CellExamples {
    var examples = self
    let classCount = targets.count / count
    examples.targets = targets.indices.map { $0.isMultiple(of: classCount) ? 1 : 0 }
    examples.excesses = excesses.map { _ in 0 }
    return examples
  }

  /// Returns the same cells with their weights multiplied by a factor.
  package func weighted(by factor: Float) -> CellExamples {
    var examples = self
    examples.targets = targets.map { $0 * factor }
    return examples
  }

  /// Returns a network whose localizer is fitted to the cells, of which there is at least one.
  func fitting(_ network: FittedNetwork) -> FittedNetwork {
    let classCount = targets.count / count
    let offsets = excesses.flatMap { [0] + repeatElement($0, count: classCount - 1) }
    let regression = LogisticRegression(
      inputs: Tensor([count, inputs.count / count], inputs), targets: Tensor([count, classCount], targets),
      penalty: penalty, maxIterations: Self.maxIterations,
      offsets: excesses.contains { $0 != 0 } ? Tensor([count, classCount], offsets) : nil)
    let kernel = regression.kernel.reshaped(Shape([1, 1] + regression.kernel.shape.sizes))
    let weights = [Network.localizerKernel: kernel, Network.localizerBias: regression.bias]
    return FittedNetwork(
      network.network, network.parameters.replacing(weights), lastFrozenLayer: network.lastFrozenLayer)
  }
}

extension RegionLocalizer {
  /// Fits the last layer of a network that ends with a localizer.
  package init(_ network: FittedNetwork, learning examples: CellExamples) {
    guard let localizer = RegionLocalizer(in: examples.fitting(network)) else {
      preconditionFailure("\(network.network.name) has no localizer")
    }
    self = localizer
  }
}
