import Autodiff
import Kernels
import Models
import Networks
import Studies

/// Estimates how long trials take on this machine, without training them: it measures a forward pass and a training
/// step of each network, and multiplies them by the `TrialWork`.
package struct DurationEstimate {
  /// The layer at which a computation begins.
  private enum Start {
    case pixels, features, headInput

    /// The largest batch that is measured, so that measuring takes little time and memory.
    var maxBatchSize: Int {
      switch self {
      case .pixels: 4
      case .features: 8
      case .headInput: 256
      }
    }

    /// The time of a forward pass per image on a core that does 20 billion multiply-accumulates per second.
    func nominalSeconds(in network: Network) -> Double {
      let layers = network.layers.dropFirst(self == .pixels ? 0 : network.featureLayerIndex + 1)
      let head = network.headInputShape.count * network.classCount
      return Double(self == .headInput ? head : layers.reduce(0) { $0 + $1.multiplyAccumulates }) / 2e10
    }
  }

  /// The time per pixel for the metrics of a heatmap, and for editing an image. Measured on a Xeon with 2 GHz.
  private static let secondsPerPixel = 6e-8

  /// The factor of a training step whose loss differentiates or runs the trained layers again.
  private static let secondPassFactor = 2.0

  private var measurements: [String: Double] = [:]

  /// The keys in `TrialWork.stored` that are counted already.
  private var storedKeys: Set<[String]> = []

  /// Whether operations are counted, and not timed.
  private var isNominal = false

  package init() {}

  /// A rough time of a trial whose shared features are stored, for comparisons with others. Nothing is measured.
  package static func plannedWork(of trial: Trial) -> Double {
    var estimate = DurationEstimate()
    estimate.isNominal = true
    return estimate.seconds(of: trial)
  }

  /// The time on one core, with an empty cache. Features that trials share count only for the first one.
  package mutating func seconds(of trial: Trial) -> Double {
    trial.branches.reduce(0) { $0 + seconds(ofBranch: $1) }
  }

  private mutating func seconds(ofBranch trial: Trial) -> Double {
    let network = trial.networkForTraining
    let work = TrialWork(of: trial, network: network)
    let whole = forwardSeconds(of: network, from: .pixels)
    // Heatmaps begin at the features also if all layers are trained.
    let trainsAllLayers = trial.settings.trainableLayers == .all
    let isShared = trial.settings.sharedLabels != nil
    let fromFeatures = forwardSeconds(of: trainsAllLayers || isShared ? trial.network : network, from: .features)
    let start: Start =
      if trial.trainsOnHeadInputs(of: network) {
        .headInput
      } else {
        trial.featurePlan == .recomputed ? .pixels : .features
      }
    let storedCount = isNominal ? 0 : work.stored.filter { storedKeys.insert($0.key).inserted }.values.reduce(0, +)
    let editSeconds = Double(trial.experiment.source.format.pixelsPerImage) * Self.secondsPerPixel
    let mapSeconds = fromFeatures + Double(trial.experiment.evaluation.methods.count) * (fromFeatures + editSeconds)
    let terms: [(count: Int, seconds: Double)] = [
      (storedCount + work.pixelPasses, whole),
      (work.trained, trainingSeconds(of: trial, network, from: start)),
      (work.validated, forwardSeconds(of: network, from: start)),
      (work.classified, trainsAllLayers && !isShared ? whole : fromFeatures),
      (work.explained, mapSeconds),
      (work.editedFromFeatures, editSeconds + fromFeatures),
      (work.editedFromPixels, editSeconds + whole),
    ]
    return terms.reduce(0) { $0 + Double($1.count) * $1.seconds }
  }

  /// Returns the time of a forward pass per image.
  private mutating func forwardSeconds(of network: Network, from start: Start) -> Double {
    if isNominal { return start.nominalSeconds(in: network) }
    let count = ImageBatch.limited(
      min(start.maxBatchSize, ImageBatch.size), pixels: network.imageHeight * network.imageWidth)
    return measured("forward \(start)", of: network, imageCount: count) {
      let parameters = network.initialParameters(seed: 0)
      let input = Self.input(of: network, at: start, count: count)
      return Self.duration { _ = Self.logits(of: network, parameters, input, from: start) }
    }
  }

  /// Returns the time of a training step per image. With small batches, much of it is the update of the weights.
  private mutating func trainingSeconds(of trial: Trial, _ network: Network, from start: Start) -> Double {
    let settings = trial.settings
    // A heatmap loss adds little to a step of many layers, but differentiates a head twice.
    let differentiatesHeadTwice = settings.trainableLayers == .head && trial.featurePlan == .cachedForHeatmaps
    let runsAllLayersAgain = settings.mitigations.contains { $0.input == .allLayers }
    let factor = runsAllLayersAgain || differentiatesHeadTwice ? Self.secondPassFactor : 1
    // A backward pass counts as two forward passes.
    if isNominal { return 3 * start.nominalSeconds(in: network) * factor }
    let batchSize = min(
      settings.isLinearProbe ? trial.experiment.images.training : settings.batchSize,
      trial.experiment.source.format.limited(start.maxBatchSize))
    // Only powers of two are measured, since a sweep may have many batch sizes.
    let count = 1 << (Int.bitWidth - 1 - max(batchSize, 1).leadingZeroBitCount)
    let seconds = measured(
      "step \(start) \(settings.trainableLayers) \(settings.optimizer)", of: network, imageCount: count
    ) {
      let names = settings.trainableLayers.parameterNames(of: network)
      let input = Self.input(of: network, at: start, count: count)
      var parameters = network.initialParameters(seed: 0)
      var optimizer = settings.newOptimizer
      return Self.duration {
        let variables = parameters.requiringGradients(for: names)
        let loss = Self.logits(of: network, variables, input, from: start).sum()
        let gradients = gradient(of: loss, wrt: names.map { variables[$0] }, isDifferentiable: false)
        let named = zip(names, gradients).map { (name: $0, gradient: $1) }
        optimizer.update(&parameters, gradients: named, learningRate: 1e-6)
      }
    }
    return seconds * factor
  }

  /// Returns the time per image of a computation, which is measured only once for equal networks.
  private mutating func measured(
    _ name: String, of network: Network, imageCount: Int, _ measure: () -> Duration
  ) -> Double {
    let size = network.layers.reduce(0) { $0 + $1.multiplyAccumulates }
    let key = "\(name) \(imageCount) \(network.identity) \(network.inputShape) \(network.featureLayerIndex) \(size)"
    let seconds = measurements[key] ?? measure() / .seconds(imageCount)
    measurements[key] = seconds
    return seconds
  }

  /// Returns the shorter duration of two calls, since the first one also allocates memory.
  private static func duration(of body: () -> Void) -> Duration {
    min(ContinuousClock().measure(body), ContinuousClock().measure(body))
  }

  private static func input(of network: Network, at start: Start, count: Int) -> Tensor {
    let shape =
      switch start {
      case .pixels: network.inputShape
      case .features: network.featureShape
      case .headInput: network.headInputShape
      }
    return Tensor(repeating: 0.5, Shape([count] + shape.sizes))
  }

  private static func logits(
    of network: Network, _ parameters: Parameters, _ input: Tensor, from start: Start
  ) -> Tensor {
    switch start {
    case .pixels: network(input, parameters).logits
    case .features: network.forwardFromFeatures(input, parameters).logits
    case .headInput: network.forwardFromHeadInput(input, parameters).logits
    }
  }
}
