import Files
import Foundation
import Models
import Networks
import Studies
import Synchronization

package final class WeightsCache: Sendable {
  private struct Key: Equatable {
    let file: WeightsFile
    let model: ModelKind
    let inputSizes: [Int]

    /// The classifier of an ONNX file is kept only if it has this number of classes.
    let classCount: Int
  }

  private struct Contents {
    let weights: PretrainedWeights
    let trainingImages: ImageHashes
  }

  package static let shared = WeightsCache()

  private let latest = Mutex<(key: Key, contents: Contents)?>(nil)

  package init() {}

  /// - Parameter remoteData: returns the coordinator's file, for use if this machine's file is missing or differs.
  /// - Throws: `WeightsError` for a file that is missing, has changed, or does not fit the network.
  package func weights(
    for trial: Trial, remoteData: (_ name: String) throws -> RemoteData? = { _ in nil }
  ) throws -> PretrainedWeights? {
    try contents(for: trial, remoteData: remoteData)?.weights
  }

  /// Returns the images that `weights(for:remoteData:)` were trained on.
  package func trainingImages(
    for trial: Trial, remoteData: (_ name: String) throws -> RemoteData?
  ) throws -> ImageHashes {
    try contents(for: trial, remoteData: remoteData)?.trainingImages ?? ImageHashes()
  }

  private func contents(for trial: Trial, remoteData: (_ name: String) throws -> RemoteData?) throws -> Contents? {
    guard let file = trial.settings.weights else { return nil }
    let network = trial.baseNetwork
    let key = Key(
      file: file, model: trial.settings.model, inputSizes: network.inputShape.sizes, classCount: network.classCount)
    if let contents = latest.withLock({ $0?.key == key ? $0?.contents : nil }) { return contents }
    let contents: Contents
    do {
      contents = Contents(weights: try file.read(for: network), trainingImages: try file.trainingImages())
    } catch let error as WeightsError {
      guard let data = try remoteData(file.requestKey)?.contents(), sha256(data) == file.digest else { throw error }
      contents = Contents(
        weights: try file.weights(for: network, in: data),
        trainingImages: try file.trainingImages(in: data))
    }
    latest.withLock { $0 = (key, contents) }
    return contents
  }
}
