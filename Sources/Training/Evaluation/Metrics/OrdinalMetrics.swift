import Attribution
import Statistics

/// Metrics of ordered classes, such as grades. The distance between two classes is the difference of their `grades`.
extension Quantity {
  package static let meanAbsoluteError = Quantity(
    "mean_absolute_error", title: "Mean absolute error", axisTitle: "classes",
    definition: "the mean absolute error of `ordered` classes, of which neighbors have the distance 1",
    range: 0...Double.infinity, isPercentage: false, higherIsBetter: false, requirement: .orderedClasses,
    interval: { $0.normalInterval(of: $1, within: 0...$0.distance(0, $0.classCount - 1)) },
    score: { LinearizedMetric(meanOf: zip($0.trueClasses, $0.predictedClasses).map($0.distance)) })

  package static let quadraticKappa = Quantity(
    "quadratic_kappa", title: "Quadratic weighted kappa", axisTitle: "kappa",
    definition: "the quadratic weighted kappa of `ordered` classes: 1 without errors, and 0 for guessing",
    reference: """
      Cohen, J. (1968). Weighted kappa: Nominal scale agreement with provision for scaled disagreement or partial \
      credit. Psychological Bulletin 70, 213–220.
      """, range: -1...1, isPercentage: false, requirement: .orderedClasses, score: \.quadraticKappa)
}

extension Outcomes {
  fileprivate func distance(_ first: Int, _ second: Int) -> Double {
    Double(abs((grades?[first] ?? first) - (grades?[second] ?? second)))
  }

  /// `1 - observed / expected`, where `observed` is the mean squared distance between the true and the predicted class,
  /// and `expected` is that mean if the predictions are shuffled. With a single class, no model could exceed 0.
  fileprivate var quadraticKappa: LinearizedMetric? {
    guard testedClassCount > 1 else { return nil }
    let count = Double(trueClasses.count)

    /// Returns the mean squared distance of each class from some rows.
    func distances(from classes: [Int]) -> [Double] {
      (0..<classCount).map { own in classes.reduce(0) { $0 + distance($1, own) * distance($1, own) } / count }
    }

    let fromTrue = distances(from: trueClasses)
    let fromPredicted = distances(from: predictedClasses)
    let squares = zip(trueClasses, predictedClasses).map(distance).map { $0 * $0 }
    let observed = squares.reduce(0, +) / count
    let expected = trueClasses.reduce(0) { $0 + fromPredicted[$1] } / count
    let influences = squares.indices.map { index -> Double in
      // Each row enters `expected` twice: with its true class, and with its predicted one.
      let onExpected = fromPredicted[trueClasses[index]] + fromTrue[predictedClasses[index]] - 2 * expected
      let onObserved = squares[index] - observed
      return (observed / expected * onExpected - onObserved) / (expected * count)
    }
    return LinearizedMetric(
      value: 1 - observed / expected, influences: influences, weights: squares.map { _ in 1 / count })
  }
}
