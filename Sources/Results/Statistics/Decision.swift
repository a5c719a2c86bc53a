import Foundation

/// The logits that a classifier gives an image or a patient, and the class that it decides on.
package struct Decision: Sendable, Equatable {
  /// The calibrated logits, one per class. Unlike probabilities, which are rounded to 0 and 1, they keep the order of
  /// very confident decisions.
  package let logits: [Float]

  package let operatingPoint: OperatingPoint

  /// For a decision of several classifiers, the standard deviation of their probabilities of its class; otherwise
  /// `nil`.
  package private(set) var disagreement: Double?

  package init(logits: [Float], operatingPoint: OperatingPoint) {
    self.logits = logits
    self.operatingPoint = operatingPoint
  }

  /// Creates the decision of several classifiers together: that for the mean of their logits, as in nnU-Net (Isensee
  /// et al., 2021).
  /// - Parameter decisions: at least one.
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

  /// Returns the decision of several classifiers together on each observation.
  /// - Parameter decisions: classifiers x observations, with at least one classifier.
  package static func means(of decisions: [[Decision]]) -> [Decision] {
    decisions[0].indices.map { observation in Decision(meanOf: decisions.map { $0[observation] }) }
  }

  package var probabilities: [Float] { Statistics.probabilities(logits: logits) }

  package var classIndex: Int {
    let scores = scores
    return scores.indices.max { scores[$0] < scores[$1] } ?? 0
  }

  /// The logarithm of each probability relative to its cutoff. The predicted class has the largest score.
  package var scores: [Float] { operatingPoint.scores(logits: logits) }
}
