import Attribution
import Images
import Studies

extension ImageMasks {
  package init(_ images: ImageDataset, image index: Int) {
    guard images.hasMask[index] else {
      self.init(inside: nil)
      return
    }
    let namedRegions = images.format.regionNames.map { ($0, images.mask(of: .named($0), image: index)) }
    let hasIrrelevantPixels = images.hasIrrelevantPixels(index)
    self.init(
      inside: hasIrrelevantPixels ? images.mask(of: .inside, image: index) : nil,
      weights: hasIrrelevantPixels && images.format.hasSoftMasks ? images.maskWeights(of: index) : nil,
      namedRegions: Dictionary(uniqueKeysWithValues: namedRegions).filter { $0.value.contains(true) })
  }
}

extension MaskedHeatmap {
  /// The metrics that are defined for the image: the slow ones, or all others.
  package func metrics(areSlow: Bool = false) -> [Metric.Quantity: Double] {
    var metrics: [Metric.Quantity: Double] = [:]
    for quantity in Metric.Quantity.mapQuantities(regions: Array(masks.namedRegions.keys))
    where quantity.isSlow == areSlow {
      metrics[quantity] = quantity.value?(self)
    }
    return metrics
  }
}
