import Attribution
import Studies

extension MaskedHeatmap {
  /// The metrics that are defined for the image: the slow ones, or all others.
  package func metrics(areSlow: Bool = false) -> [Metric.Quantity: Double] {
    var metrics: [Metric.Quantity: Double] = [:]
    for quantity in Metric.Quantity.heatmapQuantities(regions: Array(masks.namedRegions.keys))
    where quantity.isSlow == areSlow {
      metrics[quantity] = quantity.value?(self)
    }
    return metrics
  }
}
