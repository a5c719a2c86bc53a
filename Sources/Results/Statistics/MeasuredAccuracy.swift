/// The accuracy of some given models. It is uncertain only because other patients would give another result, so that
/// one model suffices, and it says nothing about further models of the same method.
package struct MeasuredAccuracy: Sendable {
  /// The squares of the influences sum to the variance.
  private var metric: LinearizedMetric

  /// The variance from the images whose single outcomes are unknown.
  private var unpairedVariance = 0.0

  /// The sizes for each of the accuracies of which this is the mean.
  private var sizes: [SampleSize]

  package var value: Double { metric.value }

  /// A patient who counts in only one of two accuracies has half the weight.
  private var effectiveCount: Int {
    let counts = sizes.map(\.effectiveCount).sorted()
    return min(counts.count * counts[0], counts[counts.count - 1])
  }

  /// Creates the mean of some models; `nil` without models, or if the influences of the patients are unknown.
  package init?(_ scores: ModelScores) {
    let units = scores.units.valuesInKeyOrder
    guard let mean = LinearizedMetric.mean(units), units.allSatisfy({ !$0.influences.isEmpty }) else { return nil }
    let count = Double(max(scores.patientCount, 2))
    let scale = (scores.varianceFactor * count / (count - 1)).squareRoot()
    metric = LinearizedMetric(value: mean.value, influences: mean.influences.map { $0 * scale })
    sizes = [scores.sampleSize]
  }

  /// Creates an accuracy of which only the number of independent images is known.
  package init(_ value: Double, imageCount: Int) {
    metric = LinearizedMetric(value: value, influences: [])
    unpairedVariance = max(value * (1 - value), 0) / Double(max(imageCount, 1))
    sizes = [SampleSize(patientCount: imageCount)]
  }

  /// Returns the mean with another accuracy of the same models.
  package func averaged(with other: MeasuredAccuracy) -> MeasuredAccuracy {
    var mean = self
    mean.metric = .mean([metric, other.metric]) ?? metric
    // Both are about the same images, so that their errors may be fully correlated.
    let standardError = (unpairedVariance.squareRoot() + other.unpairedVariance.squareRoot()) / 2
    mean.unpairedVariance = standardError * standardError
    mean.sizes += other.sizes
    return mean
  }

  /// Returns whether the accuracy is significantly higher than another one, by a one-sided t test that is paired by
  /// patient.
  /// - Parameter testCount: the number of such tests, for Bonferroni's correction.
  package func exceeds(_ other: MeasuredAccuracy, testCount: Int = 1) -> Bool {
    let difference = metric.subtracting(other.metric)
    let count = min(effectiveCount, other.effectiveCount)
    guard count > 1, difference.value > 0 else { return false }
    let variance = difference.influences.reduce(unpairedVariance + other.unpairedVariance) { $0 + $1 * $1 }
    let halfWidths = [sizes, other.sizes].map {
      $0.reduce(0) { $0 + $1.minHalfWidth(of: difference) } / Double($0.count)
    }
    let test = TTest(degreesOfFreedom: count - 1)
    let p = test.p(of: difference.value, variance: max(variance, test.variance(halfWidth: halfWidths.max() ?? 0))) / 2
    return p * Double(testCount) < GroupComparison.significanceLevel
  }

  /// Returns whether the accuracy is significantly higher than a known one, such as that of guessing.
  package func exceeds(_ level: Double) -> Bool {
    exceeds(MeasuredAccuracy(level, imageCount: Int(Int32.max)))
  }
}
