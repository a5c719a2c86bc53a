import Attribution
import Statistics

/// Metrics of how well the probabilities agree with what happens.
extension Quantity {
  package static let calibrationError = Quantity(
    "ece", title: "Calibration error", axisTitle: "calibration error",
    definition: "the expected calibration error, the mean difference between confidence and accuracy in 15 bins",
    reference: """
      Guo, C., Pleiss, G., Sun, Y., Weinberger, K. Q. (2017). On calibration of modern neural networks. ICML, \
      1321–1330.
      """, higherIsBetter: false, score: \.calibrationError)

  package static let brierScore = Quantity(
    "brier_score", title: "Brier score", axisTitle: "Brier score",
    definition: "the Brier score, the mean squared error of the predicted probabilities", range: 0...2,
    isPercentage: false, higherIsBetter: false,
    interval: { $0.normalInterval(of: $1, within: 0...($0.classCount == 2 ? 1 : 2)) }, score: \.brierScore)

  package static let logLoss = Quantity(
    "log_loss", title: "Log loss", definition: "the mean cross-entropy of the calibrated probabilities",
    range: 0...Double.infinity, isPercentage: false, higherIsBetter: false, score: \.logLoss)

  package static let testLoss = Quantity(
    "test_loss", title: "Test loss", definition: "the classification loss before the calibration, as in training",
    range: 0...Double.infinity, isPercentage: false, higherIsBetter: false, score: \.meanValue)
}

extension Outcomes {
  /// The mean of `|accuracy - mean confidence|` over bins of equal width, weighted by their numbers of rows. The
  /// confidence is the probability of the predicted class. With few rows, the two also differ by chance.
  fileprivate var calibrationError: LinearizedMetric? {
    guard !logits.isEmpty else { return nil }
    let binCount = 15
    var sums = [Double](repeating: 0, count: binCount)
    let rows = predictedClasses.enumerated().map { row, predicted -> (bin: Int, difference: Double) in
      let confidence = Double(probabilities(of: row)[predicted])
      // Each bin includes its upper end.
      let bin = min(max(Int((confidence * Double(binCount)).rounded(.up)) - 1, 0), binCount - 1)
      let difference = (predicted == trueClasses[row] ? 1 : 0) - confidence
      sums[bin] += difference
      return (bin, difference)
    }
    return LinearizedMetric(meanOf: rows.map { sums[$0.bin] < 0 ? -$0.difference : $0.difference })
  }

  /// The mean of `(probability - outcome)²`, where the outcome is 1 for the true class and 0 for the others. Of two
  /// classes, only one is scored, which gives 0...1. The sum over more classes gives 0...2.
  fileprivate var brierScore: LinearizedMetric? {
    guard !logits.isEmpty else { return nil }
    return LinearizedMetric(
      meanOf: (0..<count).map { row -> Double in
        let errors = probabilities(of: row).enumerated().map { Double($1) - ($0 == trueClasses[row] ? 1 : 0) }
        return errors.dropFirst(classCount == 2 ? 1 : 0).reduce(0) { $0 + $1 * $1 }
      })
  }
}
