import Files
import Foundation
import Networks
import Studies
import Synchronization

package final class WeightsCache: Sendable {
  private struct Key: Equatable {
    let file: WeightsFile
    let model: ModelKind
    let channels: Int
  }

  static let shared = WeightsCache()

  private let latest = Mutex<(key: Key, weights: PretrainedWeights)?>(nil)

  package init() {}

  /// - Parameter remoteData: returns the coordinator's file, for use if this machine's file is missing or differs.
  /// - Throws: `WeightsError` for a file that is missing, has changed, or does not fit the network.
  package func weights(
    for trial: Trial, remoteData: (_ name: String) throws -> RemoteData? = { _ in nil }
  ) throws -> PretrainedWeights? {
    guard let file = trial.arm.weights else { return nil }
    let network = trial.backbone
    let key = Key(file: file, model: trial.arm.model, channels: network.imageChannels)
    if let weights = latest.withLock({ $0?.key == key ? $0?.weights : nil }) { return weights }
    let weights: PretrainedWeights
    do {
      weights = try file.read(for: network)
    } catch let error as WeightsError {
      guard let data = try remoteData(file.name)?.contents(), sha256(data) == file.digest else { throw error }
      weights = try WeightsFile.weights(of: network, data: data, path: file.path)
    }
    latest.withLock { $0 = (key, weights) }
    return weights
  }
}
