import Attribution
import Autodiff
import Foundation
import Images
import Networks
import Studies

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

  /// The metrics of several models of an experiment. The outputs of frozen layers are computed once for all of them.
  public static func predictionMetrics(of models: [TrainedModel], for images: ImageDataset) -> [PredictionMetrics?] {
    var outputs = models.map { _ in (predicted: [Int](), probabilities: [Float]()) }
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
        outputs[index].predicted += batch.predictedClasses
        outputs[index].probabilities += softmax(batch.logits).array
      }
    }
    return outputs.map {
      PredictionMetrics(
        trueClasses: images.classIndices, predictedClasses: $0.predicted, probabilities: $0.probabilities,
        classes: images.format.classes, groups: [])
    }
  }

  /// - Parameters:
  ///   - target: the class to explain; `nil` for the one that the evaluation of the model explains.
  ///   - hasLabels: whether the classes of the images are known.
  public func explanations(
    of images: ImageDataset, methods: [AttributionMethodKind], target: Int? = nil, hasLabels: Bool = true
  ) -> [Explanation] {
    let generators = methods.map { HeatmapGenerator($0, network: network, parameters: parameters) }
    return stride(from: 0, to: images.count, by: Self.batchSize).flatMap { start -> [Explanation] in
      let indices = Array(start..<min(images.count, start + Self.batchSize))
      let outputs = network(
        images.tensor(indices, channels: network.imageChannels), parameters.requiringGradients(for: []))
      let predictedClasses = outputs.predictedClasses
      let classCount = network.classCount
      let probabilities = softmax(outputs.logits).array.map(Double.init)
      let mapsByMethod = generators.map { generator in
        let explainsTrueClass = hasLabels && generator.kind.type.explainsTrueClass
        let classes = (explainsTrueClass ? images.classIndices(indices) : predictedClasses).map { target ?? $0 }
        return (generator.kind, classes, generator.maps(images, indices, outputs: outputs, classes: classes))
      }
      return indices.enumerated().flatMap { row, image -> [Explanation] in
        let masks = ImageMasks(images, image: image)
        return mapsByMethod.map { method, explainedClasses, maps in
          Explanation(
            imageIndex: image, probabilities: Array(probabilities[row * classCount..<(row + 1) * classCount]),
            predictedClass: predictedClasses[row], explainedClass: explainedClasses[row], method: method,
            map: maps[row]?.pixels, metrics: maps[row].map { MaskedHeatmap($0, masks).metrics() })
        }
      }
    }
  }
}

/// An attribution map that explains the prediction for one image.
public struct Explanation: Sendable {
  public let imageIndex: Int
  public let probabilities: [Double]
  public let predictedClass: Int
  public let explainedClass: Int
  public let method: AttributionMethodKind

  /// Height x width, 0...1; `nil` if it has no positive value.
  public let map: [Float]?

  /// Without those of regions that the image does not have; `nil` without a map.
  package let metrics: [Metric.Quantity: Double]?

  public var inside: Double? { metrics?[.inside] }

  public var lift: Double? { metrics?[.lift] }

  public var isPointingHit: Bool? { metrics?[.pointing].map { $0 == 1 } }
}
