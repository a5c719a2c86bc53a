import Autodiff
import Images
import Kernels
import Networks
import Studies
import Training

/// Models with the same network, which are tested with the same images.
package struct ModelEnsemble {
  package let network: Network
  package let models: [Parameters]

  /// Whether the models differ only in their heads, so that all other layers are run once for all of them.
  private let sharesFeatures: Bool

  /// Large enough for efficient matrix products.
  private static let batchSize = 32

  package init(network: Network, models: [Parameters], sharesFeatures: Bool = false) {
    self.network = network
    self.models = models.map { $0.requiringGradients(for: []) }
    self.sharesFeatures = sharesFeatures
  }

  /// - Parameter trial: that of one of the models, which differ only in their seeds.
  package init(_ trial: Trial, models: [Parameters]) {
    self.init(
      network: trial.experiment.network, models: models,
      sharesFeatures: trial.weights != nil && trial.arm.trainableLayers == .head)
  }

  /// Multiplications and additions for an image and all models.
  var operationsPerImage: Int {
    network.layers.reduce(0) { $0 + $1.multiplyAccumulates } * (sharesFeatures ? 1 : models.count)
  }

  /// - Parameter pixels: returns an image, height x width x channels, from -1 (black) to 1 (white).
  /// - Returns: for each model, the predicted class of each image.
  package func predictions(count: Int, pixels: (Int) -> [Float]) -> [[Int]] {
    var predictions = [[Int]](repeating: [], count: models.count)
    for start in stride(from: 0, to: count, by: Self.batchSize) {
      let batch = start..<min(count, start + Self.batchSize)
      let images = Tensor(Shape([batch.count] + network.inputShape.sizes), batch.flatMap(pixels))
      let headInput =
        sharesFeatures
        ? network.headInput(fromFeatures: network.forwardFeatures(images, models[0]), models[0]) : nil
      for (index, parameters) in models.enumerated() {
        let outputs = headInput.map { network.forwardFromHeadInput($0, parameters) } ?? network(images, parameters)
        predictions[index] += outputs.predictedClasses
      }
    }
    return predictions
  }
}

extension ImageDataset {
  /// height x width x channels, from -1 (black) to 1 (white).
  package func pixels(of image: Int, for network: Network) -> [Float] {
    tensor([image], channels: network.imageChannels).array
  }
}
