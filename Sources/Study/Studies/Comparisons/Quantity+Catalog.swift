import Attribution
import Images

/// The list of all quantities (kinds of metrics), and the tests that measure them.
extension Quantity {
  /// The test that measures a quantity of predictions.
  private enum Test: Equatable {
    /// Predictions for the unchanged test images.
    case original

    /// Predictions after the regions that masks mark as irrelevant are replaced, removed or added.
    case maskedRegionEdit

    /// Predictions for objects that are pasted into the backgrounds of other images.
    case backgroundSwap

    /// The accuracy on a counterfactual version of the test images, such as without the marker.
    case variantAccuracy(ImageVariant)

    /// The fraction of the predictions that such a version changes.
    case variantFlipRate(ImageVariant)
  }

  /// The standard metrics of a classifier, which `PredictionMetrics` holds.
  package static let predictionQuantities: [Quantity] = [
    .testAccuracy, .auroc, .averagePrecision, .balancedAccuracy, .sensitivity, .specificity, .calibrationError,
    .brierScore,
  ]

  /// All quantities except those of heatmaps, in the order of their columns.
  private static let catalog: [(quantity: Quantity, test: Test)] = {
    var entries: [(quantity: Quantity, test: Test)] = predictionQuantities.map { ($0, .original) }
    entries += [robustAccuracy, accuracyRegionRemoved, accuracyRegionAdded].map { ($0, .maskedRegionEdit) }
    entries += [swapAccuracy, swapControlAccuracy].map { ($0, .backgroundSwap) }
    entries += [worstClassAccuracy, worstGroupAccuracy].map { ($0, .original) }
    entries += ImageVariant.builtIn.map { (accuracy(on: $0), .variantAccuracy($0)) }
    entries += ImageVariant.builtIn.filter(\.isMisleading).map { (flipRate(on: $0), .variantFlipRate($0)) }
    return entries
  }()

  package static let all = catalog.map(\.quantity) + heatmapQuantities

  private var test: Test? { Self.catalog.first { $0.quantity == self }?.test }

  /// The counterfactual version of the test images on which the quantity is measured, if any.
  package var variant: ImageVariant? {
    switch test {
    case .variantAccuracy(let variant), .variantFlipRate(let variant): variant
    default: nil
    }
  }

  package var isFlipRate: Bool { if case .variantFlipRate = test { true } else { false } }
  package var changesMaskedRegions: Bool { test == .maskedRegionEdit }
  package var isSwapTestMetric: Bool { test == .backgroundSwap }

  /// Whether the quantity needs masks. All heatmap metrics do, except deletion and insertion, which perturb the images.
  var needsMask: Bool { changesMaskedRegions || (needsHeatmap && self != .deletion && self != .insertion) }
}

/// A quantity is encoded as its name.
extension Quantity: RawRepresentable, Codable, CodingKeyRepresentable {
  private static let byName = Dictionary(uniqueKeysWithValues: all.map { ($0.rawValue, $0) })

  package init?(rawValue: String) {
    guard let quantity = Self.byName[rawValue] else { return nil }
    self = quantity
  }
}
