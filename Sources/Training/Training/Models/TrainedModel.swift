import Autodiff
import Foundation
import Images
import Networks
import Studies

/// The model of a finished trial.
public struct TrainedModel {
  public let trial: Trial
  private let network: Network
  private let parameters: Parameters

  public init(_ trial: Trial, weights: URL) throws {
    self.trial = trial
    network = trial.network
    parameters = try trial.parameters(contentsOf: weights)
  }

  private static let batchSize = 10

  /// Returns for each of several models of an experiment its probabilities, images x classes. The outputs of frozen
  /// layers are computed once for all of them.
  public static func probabilities(of models: [TrainedModel], for images: ImageDataset) -> [[Float]] {
    var probabilities = [[Float]](repeating: [], count: models.count)
    for start in stride(from: 0, to: images.count, by: batchSize) {
      let indices = Array(start..<min(images.count, start + batchSize))
      // By the weights file that the models have in common.
      var headInputs: [WeightsFile: Tensor] = [:]
      for (index, model) in models.enumerated() {
        let network = model.network
        let parameters = model.parameters.requiringGradients(for: [])
        let pixels = images.tensor(indices, channels: network.imageChannels)
        let batch: Network.Outputs
        if let file = model.trial.weights, model.trial.arm.trainableLayers == .head {
          let input =
            headInputs[file] ?? network.headInput(fromFeatures: network.forwardFeatures(pixels, parameters), parameters)
          headInputs[file] = input
          batch = network.forwardFromHeadInput(input, parameters)
        } else {
          batch = network(pixels, parameters)
        }
        probabilities[index] += softmax(batch.logits).array
      }
    }
    return probabilities
  }
}
