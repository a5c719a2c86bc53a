import Attribution
import Statistics
import Studies

extension ModelTest {
  /// The limits that keep a result within one message. The logits suffice for 100,000 images with 10 classes.
  package static let maxLogitCount = 1_000_000
  package static let maxMeasuredImageCount = 10_000

  /// The result without what exceeds the limits, and with totals for the figures that needed it.
  package var limitedResult: TestResult {
    let classes = format.classes
    var limited = result
    if let logits = result.logits, logits.values.count > Self.maxLogitCount {
      let count = Self.maxLogitCount / classes.count * classes.count
      limited.logits = ClassLogits(Array(logits.values.prefix(count)), classCount: classes.count)
      limited.patientDecisions = nil
    }
    limited.measurements = result.measurements.mapValues {
      Measurements(Array($0.values.prefix(Self.maxMeasuredImageCount)))
    }
    guard limited != result else { return result }
    let ofMaps = Metric.all(regions: format.regionNames).filter { result.measurements[$0.key] != nil }
    let methods = ofMaps.compactMap(\.method).uniqued()

    func keep(_ metrics: [Metric], in test: ModelTest) {
      for metric in metrics {
        let estimate = test.outcomes(for: metric).flatMap(metric.quantity.estimate)
        limited.totals[test.part ?? "", default: [:]][metric.key] = estimate
      }
    }

    let parts = byClass
    if limited.logits != result.logits {
      for test in [self] + byGroup.values {
        keep((Quantity.predictionQuantities + [.logLoss]).map { Metric($0) }, in: test)
      }
      for test in parts.map(\.againstRest) {
        keep([Metric(.auroc), Metric(.averagePrecision)], in: test)
      }
    }
    for test in limited.measurements == result.measurements ? [] : [self] + parts.map(\.own) {
      keep([Metric(.testLoss)] + ofMaps, in: test)
      for method in methods {
        let counts = test.heatmapCounts(of: method).map { ["image_count": $0.all, "empty_count": $0.empty] } ?? [:]
        for (name, count) in counts {
          limited.totals[test.part ?? "", default: [:]]["\(method.rawValue)_\(name)"] = Estimate(value: Double(count))
        }
        if test.part == "" { keep(ofMaps.filter { $0.method == method }, in: withHeatmaps(by: method)) }
      }
    }
    return limited
  }
}
