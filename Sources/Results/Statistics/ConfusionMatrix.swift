/// The numbers of observations by true and predicted class.
package struct ConfusionMatrix: Sendable {
  /// `counts[a][b]` is the number of observations of class `a` that were predicted as class `b`.
  package private(set) var counts: [[Int]]

  package init(classCount: Int, trueClasses: [Int], predictedClasses: [Int]) {
    counts = [[Int]](repeating: [Int](repeating: 0, count: classCount), count: classCount)
    for (trueClass, predictedClass) in zip(trueClasses, predictedClasses) {
      counts[trueClass][predictedClass] += 1
    }
  }

  package func observationCount(of classIndex: Int) -> Int {
    counts[classIndex].reduce(0, +)
  }

  private var observationCount: Int { counts.indices.reduce(0) { $0 + observationCount(of: $1) } }

  // The following rates have Wilson's intervals, and are `nil` if there are no observations to compute them from.

  package var accuracy: Estimate? {
    let correctCount = counts.indices.reduce(0) { $0 + counts[$1][$1] }
    return rate(correctCount, of: observationCount)
  }

  /// The fraction of the observations of a class that are recognized, also called recall.
  package func sensitivity(of classIndex: Int) -> Estimate? {
    rate(counts[classIndex][classIndex], of: observationCount(of: classIndex))
  }

  /// The fraction of the observations of all other classes that aren't mistaken for the class.
  package func specificity(of classIndex: Int) -> Estimate? {
    let others = counts.indices.filter { $0 != classIndex }
    let otherCount = others.reduce(0) { $0 + observationCount(of: $1) }
    let mistakenCount = others.reduce(0) { $0 + counts[$1][classIndex] }
    return rate(otherCount - mistakenCount, of: otherCount)
  }

  /// The mean sensitivity over the classes that have observations; `nil` unless there are at least two.
  ///
  /// The interval combines the Wilson intervals of the classes (Zou and Donner, Statistics in Medicine 27, 2008), like
  /// Newcombe's method for the difference of two rates: the distance from the mean to each end is the root of the
  /// summed squares of the classes' distances, divided by the number of classes.
  package var balancedAccuracy: Estimate? {
    let sensitivities = counts.indices.compactMap(sensitivity)
    guard sensitivities.count > 1 else { return nil }
    let count = Double(sensitivities.count)
    let value = sensitivities.reduce(0) { $0 + $1.value } / count

    func distance(_ end: (ConfidenceInterval) -> Double) -> Double {
      let squares = sensitivities.reduce(0) { sum, rate in
        let classDistance = rate.interval.map { end($0) - rate.value } ?? 0
        return sum + classDistance * classDistance
      }
      return squares.squareRoot() / count
    }

    return Estimate(
      value: value,
      interval: ConfidenceInterval(
        lower: max(value - distance(\.lower), 0), upper: min(value + distance(\.upper), 1), confidence: 0.95))
  }

  private func rate(_ count: Int, of total: Int) -> Estimate? {
    // `rateInterval` throws only if `total` is 0.
    try? rateInterval(count, of: total).estimate
  }
}
