import Autodiff
import Foundation
import Mitigations
import Networks
import Studies

/// The weights files of trained models. Frozen layers are omitted, since they equal those of the pretrained network.
extension Trial {
  private var omitsFrozenLayers: Bool { weights != nil && arm.trainableLayers != .all }

  /// Those that training updates, and those of a locator that was fitted before it.
  private func learnedParameterNames(of network: Network) -> [String] {
    let locator = network.regionLayerIndex == nil ? [] : Network.locatorParameterNames
    return (locator + arm.updatedParameterNames(of: network)).uniqued()
  }

  func safetensors(of parameters: Parameters) -> Safetensors {
    let network = network
    let metadata = ["trial": id, "model": network.name]
      .merging((network.inputNormalization ?? .inception).metadata) { own, _ in own }
    guard omitsFrozenLayers else { return parameters.safetensors(metadata: metadata) }
    let tensors = learnedParameterNames(of: network).map { (name: $0, tensor: parameters[$0]) }
    return Safetensors(tensors: tensors, metadata: metadata)
  }

  package func parameters(contentsOf url: URL) throws -> Parameters {
    try parameters(from: Safetensors(contentsOf: url), name: url.path)
  }

  /// - Parameter name: that of the file, for error messages.
  func parameters(from file: Safetensors, name: String) throws -> Parameters {
    let network = network
    guard omitsFrozenLayers else { return try network.parameters(from: file, name: name) }
    let pretrained = network.initialParameters(seed: 0, pretrained: try WeightsCache.shared.weights(for: self))
    let trainedNames = Set(learnedParameterNames(of: network))
    let frozen = pretrained.names.filter { !trainedNames.contains($0) }.map { (name: $0, tensor: pretrained[$0]) }
    return try network.parameters(from: Safetensors(tensors: file.tensors + frozen), name: name)
  }

  /// Bytes of a tensor's entry in a file's header, except its name.
  private static let tensorHeaderSize = 200

  /// In bytes.
  package var maxWeightsFileSize: Int {
    let network = network
    let hasPatients = experiment.source.customDataset != nil
    let patientValues =
      hasPatients ? PatientClassifier.maxViewCount * network.headInputSize * (network.classCount + 1) : 0
    let channels = network.layers.compactMap { $0.grid == nil ? nil : $0.shape.sizes.last }.max() ?? 0
    let firstPassValues = cropsImages ? (channels + 1) * (MaskRegions(experiment.source.format).count + 1) : 0
    return maxFileSize(copies: 1) + (patientValues + firstPassValues) * MemoryLayout<Float>.size
  }

  /// In bytes: the weights, and two numbers per weight for the optimizer.
  package var maxCheckpointSize: Int { maxFileSize(copies: 3) + arm.epochs * 2000 }

  private func maxFileSize(copies: Int) -> Int {
    // The metadata of a checkpoint contains the trial, whose quotation marks are escaped.
    let trialSize = (try? JSONEncoder().encode(self).count) ?? 0
    let tensorSizes = network.parameterDeclarations.map { declaration in
      declaration.shape.count * MemoryLayout<Float>.size + declaration.name.utf8.count + Self.tensorHeaderSize
    }
    return tensorSizes.reduce(0, +) * copies + 2 * trialSize + 10_000
  }

  /// The reason to reject a weights file: a missing tensor, a wrong shape, or a weight that is not finite.
  package func rejectionReason(ofWeightsAt url: URL) -> String? {
    do {
      let parameters = try TrainedModel(self, weights: url).parameters
      return parameters.areFinite ? nil : "\(url.lastPathComponent): a weight is not finite"
    } catch {
      return "\(error)"
    }
  }
}

extension Parameters {
  /// The means of the named parameters of several models, whose others are equal.
  package static func mean(of models: [Parameters], for names: [String]) -> Parameters {
    let first = models[0]
    guard models.count > 1 else { return first }
    let means = names.map { name -> (String, Tensor) in
      let sum = models.dropFirst().reduce(first[name]) { $0 + $1[name] }
      return (name, sum * (1 / Float(models.count)))
    }
    return first.replacing(Dictionary(uniqueKeysWithValues: means))
  }

  var areFinite: Bool { areFinite(names) }

  func areFinite(_ names: [String]) -> Bool {
    names.allSatisfy { self[$0].buffer.isFinite }
  }
}
