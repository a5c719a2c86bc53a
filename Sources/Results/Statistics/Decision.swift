import Foundation

/// The logits that a classifier gives an image or a patient, and the class that it decides on.
package struct Decision: Sendable, Equatable {
  /// The calibrated logits, one per class. They are stored instead of probabilities, since very confident probabilities
  /// round to 0 or 1 and can no longer be ranked.
  package let logits: [Float]

  package let operatingPoint: OperatingPoint

  /// For the decision of an ensemble, the standard deviation of the members' probabilities for the predicted class;
  /// `nil` for a single classifier.
  package private(set) var disagreement: Double?

  package init(logits: [Float], operatingPoint: OperatingPoint) {
    self.logits = logits
    self.operatingPoint = operatingPoint
  }

  /// Creates the decision of an ensemble by averaging the logits of its members, as in nnU-Net (Isensee et al., 2021).
  /// - Parameter decisions: each member's decision on the same observation; at least one.
  package init(meanOf decisions: [Decision]) {
    guard decisions.count > 1 else {
      self = decisions[0]
      return
    }
    let count = Double(decisions.count)
    logits = decisions[0].logits.indices.map { index in
      Float(decisions.reduce(0) { $0 + Double($1.logits[index]) } / count)
    }
    operatingPoint = OperatingPoint(meanOf: decisions.map(\.operatingPoint))
    let predicted = classIndex
    let values = decisions.map { Double($0.probabilities[predicted]) }
    let mean = values.reduce(0, +) / count
    disagreement = (values.reduce(0) { $0 + ($1 - mean) * ($1 - mean) } / (count - 1)).squareRoot()
  }

  /// Returns a classifier's decision on each observation.
  /// - Parameter logits: observations x classes.
  package static func all(logits: [Float], classCount: Int, operatingPoint: OperatingPoint) -> [Decision] {
    stride(from: 0, to: logits.count, by: classCount).map {
      Decision(logits: Array(logits[$0..<$0 + classCount]), operatingPoint: operatingPoint)
    }
  }

  /// Returns an ensemble's decision on each observation; see `init(meanOf:)`.
  /// - Parameter decisions: classifiers x observations, with at least one classifier.
  package static func means(of decisions: [[Decision]]) -> [Decision] {
    decisions[0].indices.map { observation in Decision(meanOf: decisions.map { $0[observation] }) }
  }

  /// The decision itself or, if its logits have overflowed, one with equal probabilities for all classes.
  package var finite: Decision {
    logits.allSatisfy(\.isFinite) ? self : Decision(logits: logits.map { _ in 0 }, operatingPoint: operatingPoint)
  }

  package var probabilities: [Float] { Statistics.probabilities(logits: logits) }

  package var classIndex: Int {
    let scores = scores
    return scores.indices.max { scores[$0] < scores[$1] } ?? 0
  }

  /// `log(probability / cutoff)` for each class. The predicted class has the largest score.
  package var scores: [Float] { operatingPoint.scores(logits: logits) }
}
