import Autodiff
import Images
import Kernels
import Mitigations
import Networks
import Studies

/// Models with the same network, which are tested with the same images.
package struct ModelEnsemble {
  package let network: Network
  package let models: [Parameters]

  /// Whether the models differ only in their heads, so that all other layers are run once for all of them.
  private let sharesFeatures: Bool

  /// Crops the images before the network sees them; `nil` if it sees them whole.
  private let firstPass: RegionLocator?

  package init(network: Network, models: [Parameters], sharesFeatures: Bool = false, firstPass: RegionLocator? = nil) {
    self.firstPass = firstPass
    self.network = network
    self.models = models.map { $0.requiringGradients(for: []) }
    self.sharesFeatures = sharesFeatures
  }

  /// - Parameter trial: that of one of the models, which differ only in their seeds.
  package init(_ trial: Trial, models: [Parameters], firstPass: RegionLocator? = nil) {
    let network = trial.network
    // Each model has a locator of its own.
    let differInHeads = trial.weights != nil && trial.arm.trainableLayers == .head && network.regionLayerIndex == nil
    self.init(network: network, models: models, sharesFeatures: differInHeads, firstPass: firstPass)
  }

  /// Multiplications and additions for an image and all models.
  package var operationsPerImage: Int {
    network.layers.reduce(0) { $0 + $1.multiplyAccumulates } * (sharesFeatures ? 1 : models.count)
  }

  /// - Parameters:
  ///   - pixels: returns an image, height x width x channels, from -1 (black) to 1 (white).
  ///   - betweenBatches: stops the computation if it throws an error.
  /// - Returns: for each model, the logits of each image.
  package func logits(count: Int, pixels: (Int) -> [Float], betweenBatches: () throws -> Void) rethrows
    -> [[[Float]]]
  {
    var logits = [[[Float]]](repeating: [], count: models.count)
    for batch in Evaluator.batchRanges(count) {
      if batch.lowerBound > 0 { try betweenBatches() }
      let whole = Tensor(Shape([batch.count] + network.inputShape.sizes), batch.flatMap(pixels))
      let images = firstPass?.cropping(whole) ?? whole
      var headInput: Tensor?
      if sharesFeatures {
        let features = network.forwardFeatures(images, models[0])
        headInput = network.headInput(fromFeatures: features, models[0])
      }
      for (index, parameters) in models.enumerated() {
        let outputs = headInput.map { network.forwardFromHeadInput($0, parameters) } ?? network(images, parameters)
        logits[index] += outputs.logits.array.rows(ofLength: network.classCount)
      }
    }
    return logits
  }

  /// Returns for each model the predicted class of each image.
  package func predictions(count: Int, pixels: (Int) -> [Float]) -> [[Int]] {
    logits(count: count, pixels: pixels, betweenBatches: {}).map { $0.map(\.indexOfMaximum) }
  }
}

extension [Float] {
  func rows(ofLength length: Int) -> [[Float]] {
    stride(from: 0, to: count, by: length).map { Array(self[$0..<$0 + length]) }
  }

  /// The first one if several elements are equal.
  package var indexOfMaximum: Int { indices.max { self[$0] < self[$1] } ?? 0 }
}

extension ImageDataset {
  /// height x width x channels, from -1 (black) to 1 (white).
  package func pixels(of image: Int, for network: Network) -> [Float] {
    pixels(of: image, channels: network.imageChannels)
  }
}
