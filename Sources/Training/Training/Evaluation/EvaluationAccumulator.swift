import Attribution
import Studies
import TrialResults

/// Accumulates the mean of several evaluations: either over the images of a class, or over the classes.
package struct EvaluationAccumulator {
  private var imageCount = 0
  private var accuracySum = 0.0
  private var lossSum = 0.0
  private var mapMetrics: [AttributionMethodKind: MapMetricsAccumulator] = [:]

  package init() {}

  package mutating func add(_ evaluation: Evaluation) {
    imageCount += evaluation.imageCount
    accuracySum += evaluation.accuracy * Double(evaluation.imageCount)
    lossSum += evaluation.loss * Double(evaluation.imageCount)
    for (method, metrics) in evaluation.mapMetrics {
      mapMetrics[method, default: MapMetricsAccumulator()].add(metrics)
    }
  }

  /// The mean of the evaluations; `nil` without images. In the metrics of maps, each added evaluation counts equally.
  package var mean: Evaluation? {
    guard imageCount > 0 else { return nil }
    return Evaluation(
      imageCount: imageCount, accuracy: accuracySum / Double(imageCount), loss: lossSum / Double(imageCount),
      mapMetrics: mapMetrics.mapValues(\.mean))
  }
}

private struct MapMetricsAccumulator {
  private var means: [Metric.Quantity: Mean] = [:]
  private var meansExcludingEmpty: [Metric.Quantity: Mean] = [:]
  private var imageCount = 0
  private var emptyCount = 0

  mutating func add(_ metrics: MapMetrics) {
    for (quantity, value) in metrics.means {
      means[quantity, default: Mean()].add(value)
    }
    for (quantity, value) in metrics.meansExcludingEmpty {
      meansExcludingEmpty[quantity, default: Mean()].add(value)
    }
    imageCount += metrics.imageCount
    emptyCount += metrics.emptyCount
  }

  var mean: MapMetrics {
    MapMetrics(
      means.mapValues(\.value), excludingEmpty: meansExcludingEmpty.mapValues(\.value), imageCount: imageCount,
      emptyCount: emptyCount)
  }
}

/// A running mean.
struct Mean {
  private var sum = 0.0
  private var count = 0

  mutating func add(_ value: Double) {
    sum += value
    count += 1
  }

  /// The mean, which is NaN before the first value is added.
  var value: Double { sum / Double(count) }
}

extension TrialResult {
  /// - Parameter accumulators: one per class. Classes without images are omitted from the result.
  package init(_ accumulators: [EvaluationAccumulator], classes: [String]) {
    let evaluations = zip(classes, accumulators).compactMap { name, accumulator in
      accumulator.mean.map { (name, $0) }
    }
    var overall = EvaluationAccumulator()
    for (_, evaluation) in evaluations {
      overall.add(evaluation)
    }
    self.init(test: overall.mean, testByClass: Dictionary(uniqueKeysWithValues: evaluations))
  }
}
