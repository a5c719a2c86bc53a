import Autodiff
import Images
import Mitigations
import Networks
import Studies

/// What a trained model predicts for some images.
package struct ModelPredictions {
  /// Images x classes.
  package private(set) var probabilities: [Float] = []

  /// One per image; empty unless the model has a locator.
  package private(set) var regionMaps: [RegionMap] = []

  /// See `TrialResult.patientProbabilities`.
  package private(set) var patientProbabilities: ClassProbabilities?

  /// A row per image; empty unless the model has a classifier of patients.
  private var headInputs: [[Float]] = []

  private static let batchSize = 10

  /// Returns the predictions of each of several models. The outputs of frozen layers are computed once for all of them.
  package static func all(of models: [TrainedModel], for images: ImageDataset) -> [ModelPredictions] {
    var all = models.map { _ in ModelPredictions() }
    for start in stride(from: 0, to: images.count, by: batchSize) {
      var shared = SharedOutputs()
      for (index, model) in models.enumerated() {
        let pixels = images.tensor(start..<min(images.count, start + batchSize), channels: model.network.imageChannels)
        all[index].add(pixels, by: model, &shared)
      }
    }
    for (index, model) in models.enumerated() {
      all[index].patientProbabilities = model.patientClassifier?.probabilities(
        for: images, headInputs: all[index].headInputs)
    }
    return all
  }

  private mutating func add(_ images: Tensor, by model: TrainedModel, _ shared: inout SharedOutputs) {
    let network = model.network
    let parameters = model.parameters.requiringGradients(for: [])
    var input = SharedOutputs.Input(pixels: images, weights: model.trial.weights)
    if let firstPass = model.firstPass, let index = firstPass.network.locatorInputIndex {
      let features = shared.output(of: index, in: firstPass.network, firstPass.parameters, for: input)
      let maps = firstPass.maps(from: features, after: index)
      regionMaps += maps
      input.pixels = RegionCrop.apply(maps.map(RegionCrop.init), to: images)
      input.crop = RegionMap.digest(of: maps)
    }
    if model.trial.arm.trainableLayers != .head { input.weights = nil }
    let index = network.locatorInputIndex ?? network.headInputIndex
    let features = shared.output(of: index, in: network, parameters, for: input)
    if model.firstPass == nil, let locator = RegionLocator(in: network, parameters) {
      regionMaps += locator.maps(from: features, after: index)
    }
    let headInput = network.output(of: network.headInputIndex, features, after: index, parameters)
    probabilities += softmax(network.forwardFromHeadInput(headInput, parameters).logits).array
    if model.patientClassifier != nil { headInputs += headInput.array.rows(ofLength: network.headInputSize) }
  }
}

/// The outputs of pretrained layers for one batch, which several models have in common.
private struct SharedOutputs {
  struct Input {
    var pixels: Tensor

    /// The file with the weights of the layers; `nil` if they were trained.
    var weights: WeightsFile?

    /// Identifies the crops of the images; empty for whole images.
    var crop = ""
  }

  private struct Key: Hashable {
    let weights: WeightsFile
    let crop: String
    let network: String
    let layer: String
  }

  private var outputs: [Key: Tensor] = [:]

  /// Returns the output of a layer at or after `Network.featureLayerIndex`.
  mutating func output(of index: Int, in network: Network, _ parameters: Parameters, for input: Input) -> Tensor {
    guard index >= 0 else { return input.pixels }
    guard let weights = input.weights else { return network.output(of: index, input.pixels, parameters) }
    let key = Key(
      weights: weights, crop: input.crop, network: "\(network.name) \(String(describing: network.inputNormalization))",
      layer: network.layers[index].name)
    if let known = outputs[key] { return known }
    let start = index > network.featureLayerIndex ? network.featureLayerIndex : Network.imagesIndex
    let result = network.output(
      of: index, output(of: start, in: network, parameters, for: input), after: start, parameters)
    outputs[key] = result
    return result
  }
}
