import Autodiff
import Files
import Foundation
import Models
import Networks
import Studies
import TrialResults

/// A trained network with the outputs of several labels.
///
/// The model of each label has its own outputs only. Its file also has those of the others and their learning curves,
/// so that their trials need no training.
struct SharedNetwork {
  private static let prefix = "labels/"
  private static let metadataKey = "labels"

  struct History: Codable {
    /// For each epoch, the result of each label.
    let epochs: [[EpochResult]]
    let precision: TrainingPrecision?
  }

  let parameters: Parameters
  let history: History

  /// The images that any of the labels has trained or validated on.
  let trainingImages: ImageHashes

  /// Adds what the file of a label's model lacks.
  /// - Parameter network: the network of that label.
  func add(to file: inout Safetensors, beside network: Network) throws {
    file.tensors += parameters.namesWithAllOutputs(beside: network).map { (Self.prefix + $0, parameters[$0]) }
    file.metadata[Self.metadataKey] = String(decoding: try JSONEncoder.stable.encode(history), as: UTF8.self)
  }
}

extension SharedNetwork {
  /// Reads the file of a model whose trial has the same `sharedNetworkIdentity`.
  /// - Throws: `WeightsError` if the file has no such network. Another worker may have made it up.
  init(contentsOf url: URL, for trial: Trial, pretrained: PretrainedWeights?) throws {
    let model = try trial.model(contentsOf: url, pretrained: { pretrained })
    let file = try Safetensors(data: Safetensors.contents(of: url), name: url.path) { $0.hasPrefix(Self.prefix) }
    let parameters = Parameters(
      model.branches[0].network.parameters.named.map { name, own in
        (name, file.tensors.first { $0.name == Self.prefix + name }?.tensor ?? own)
      })
    let text = file.metadata[Self.metadataKey, default: ""]
    guard let history = try? JSONDecoder().decode(History.self, from: Data(text.utf8)),
      history.epochs.areResultsOfLabels(in: trial), history.epochs.count <= trial.settings.epochs,
      trial.settings.isComplete(after: history.epochs.map(\.[0])),
      trial.withAllOutputs.network.parameterDeclarations.allSatisfy({ parameters[$0.name].shape == $0.shape })
    else { throw WeightsError("\(url.path): not a network of the labels of the trial \(trial.id)") }
    self.init(parameters: parameters, history: history, trainingImages: model.trainingImages)
  }
}

extension [[EpochResult]] {
  /// Returns whether each epoch has a possible result for each of a trial's `sharedLabels`.
  func areResultsOfLabels(in trial: Trial) -> Bool {
    allSatisfy { $0.count == trial.settings.sharedLabels?.count && $0.allSatisfy { $0.rejectionReason == nil } }
  }
}
