import Coordination
import Files
import Foundation
import Studies
import TrialResults

extension ReportedEpoch {
  /// - Parameter number: the number of the epoch, from 1.
  init(_ epoch: EpochResult, number: Int, of trial: Trial) {
    let values = [
      ("training loss", epoch.trainingLoss), ("validation loss", epoch.validationLoss),
      ("validation accuracy", epoch.validationAccuracy), ("balanced", epoch.balancedAccuracy),
      ("robust", epoch.robustAccuracy),
    ]
    let texts = values.compactMap { name, value in value.map { "\(name) \(String(format: "%#.3g", $0))" } }
    // Only numbers that are not finite cannot be encoded, and a curve cannot show them.
    let json = (try? JSONEncoder.stable.encode(epoch)) ?? Data()
    self.init(
      description: "finished epoch \(number)/\(trial.settings.epochs): \(texts.joined(separator: ", "))",
      metrics: String(decoding: json, as: UTF8.self))
  }
}

extension [ReportedEpoch] {
  /// The results before the first one that no training can produce. Workers are not trusted.
  var validResults: [EpochResult] {
    let decoder = JSONDecoder()
    let results = map { try? decoder.decode(EpochResult.self, from: Data($0.metrics.utf8)) }
    return results.prefix { $0 != nil && $0?.rejectionReason == nil }.compactMap(\.self)
  }
}
