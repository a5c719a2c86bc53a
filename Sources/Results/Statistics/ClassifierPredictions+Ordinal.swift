/// Metrics of ordered classes, such as grades. The distance between two classes is the difference of their indices.
extension ClassifierPredictions {
  /// The mean distance between the true and the predicted class.
  package var meanAbsoluteError: Estimate? {
    linearizedMeanAbsoluteError?.estimate(indicesByClass: indicesByClass, range: 0...Double(classCount - 1))
  }

  package var linearizedMeanAbsoluteError: LinearizedMetric? {
    LinearizedMetric(meanOf: zip(trueClasses, predictedClasses).map { Double(abs($0 - $1)) })
  }

  /// The kappa with quadratic weights (Cohen, Psychological Bulletin 70, 1968): `1 - observed / expected`, where
  /// `observed` is the mean squared distance between the true and the predicted class, and `expected` is that mean if
  /// the predictions are shuffled. It is `nil` if all observations are of one class, where no model could exceed 0.
  package var quadraticKappa: Estimate? {
    linearizedQuadraticKappa?.estimate(indicesByClass: indicesByClass, range: -1...1)
  }

  package var linearizedQuadraticKappa: LinearizedMetric? {
    guard indicesByClass.count(where: { !$0.isEmpty }) > 1 else { return nil }
    let count = Double(trueClasses.count)

    /// Returns the mean squared distance of each class from some observations.
    func distances(from classes: [Int]) -> [Double] {
      (0..<classCount).map { own in Double(classes.reduce(0) { $0 + ($1 - own) * ($1 - own) }) / count }
    }

    let fromTrue = distances(from: trueClasses)
    let fromPredicted = distances(from: predictedClasses)
    let squares = zip(trueClasses, predictedClasses).map { Double(($0 - $1) * ($0 - $1)) }
    let observed = squares.reduce(0, +) / count
    let expected = trueClasses.reduce(0) { $0 + fromPredicted[$1] } / count
    let influences = squares.indices.map { index -> Double in
      // Each observation enters `expected` twice: with its true class, and with its predicted one.
      let onExpected = fromPredicted[trueClasses[index]] + fromTrue[predictedClasses[index]] - 2 * expected
      let onObserved = squares[index] - observed
      return (observed / expected * onExpected - onObserved) / (expected * count)
    }
    return LinearizedMetric(
      value: 1 - observed / expected, influences: influences, weights: squares.map { _ in 1 / count })
  }
}
