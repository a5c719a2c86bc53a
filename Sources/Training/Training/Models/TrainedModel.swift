import Autodiff
import Foundation
import Mitigations
import Networks
import Studies

/// The model of a finished trial: everything that is needed to classify new images and patients.
package struct TrainedModel {
  package let trial: Trial
  package let network: Network
  package var parameters: Parameters

  /// Crops the images before the network sees them; `nil` if it sees them whole.
  package let firstPass: RegionLocator?

  /// `nil` if patients are classified by the mean probabilities of their images.
  package let patientClassifier: PatientClassifier?

  private static let firstPassPrefix = "first_pass/"

  init(_ trial: Trial, _ parameters: Parameters, firstPass: RegionLocator?, patientClassifier: PatientClassifier?) {
    self.trial = trial
    self.parameters = parameters
    self.firstPass = firstPass
    self.patientClassifier = patientClassifier
    network = trial.network
  }

  /// Reads the weights file of a trial.
  /// - Throws: `WeightsError` if it is damaged, or if the pretrained weights are missing.
  package init(_ trial: Trial, weights url: URL) throws {
    let file = try Safetensors(contentsOf: url)
    self.init(
      trial, try trial.parameters(from: file, name: url.path),
      firstPass: trial.cropsImages ? try Self.firstPass(of: trial, from: file, name: url.path) : nil,
      patientClassifier: try PatientClassifier(in: file, for: trial.network, name: url.path))
  }

  private static func firstPass(of trial: Trial, from file: Safetensors, name: String) throws -> RegionLocator? {
    let regionCount = MaskRegions(trial.experiment.source.format).count
    let network = try trial.experiment.network.locating(regionCount: regionCount)
    var parameters = network.initialParameters(seed: 0, pretrained: try WeightsCache.shared.weights(for: trial))
    for parameter in Network.locatorParameterNames {
      guard let tensor = file[firstPassPrefix + parameter], tensor.shape == parameters[parameter].shape,
        tensor.buffer.isFinite
      else { throw WeightsError("\(name): the tensor \"\(firstPassPrefix + parameter)\" is missing or invalid") }
      parameters[parameter] = tensor
    }
    return RegionLocator(in: network, parameters)
  }

  /// The contents of the weights file.
  var safetensors: Safetensors {
    let file = trial.safetensors(of: parameters)
    var tensors = file.tensors + (patientClassifier?.tensors ?? [])
    if let firstPass {
      tensors += Network.locatorParameterNames.map { (Self.firstPassPrefix + $0, firstPass.parameters[$0]) }
    }
    return Safetensors(tensors: tensors, metadata: file.metadata.merging(patientClassifier?.metadata ?? [:]) { $1 })
  }
}
