import Attribution
import Images

/// The list of all quantities (kinds of metrics), and the tests that measure them.
extension Quantity {
  /// The test that measures a quantity that is computed from predictions rather than from heatmaps.
  private enum Test: Equatable {
    case unchangedImages

    /// Predictions after the regions that masks mark as irrelevant are replaced, removed or added.
    case maskedRegionEdit

    /// Predictions for objects that are pasted into the backgrounds of other images.
    case backgroundSwap

    /// Predictions for a counterfactual version of the test images, such as without the marker.
    case variant(ImageVariant, isFlipRate: Bool)
  }

  /// The standard metrics of a classifier, which `PredictionMetrics` holds.
  package static let predictionQuantities: [Quantity] = [
    .testAccuracy, .auroc, .averagePrecision, .balancedAccuracy, .sensitivity, .specificity, .calibrationError,
    .brierScore, .quadraticKappa, .meanAbsoluteError,
  ]

  /// The quantities that are defined only if the classes are ordered.
  package static let ordinalQuantities: [Quantity] = [.quadraticKappa, .meanAbsoluteError]

  /// All quantities except the heatmap quantities, each with its test, in the order of their columns in tables.
  private static let catalog: [(quantity: Quantity, test: Test)] = {
    var entries: [(quantity: Quantity, test: Test)] = predictionQuantities.map { ($0, .unchangedImages) }
    entries += [robustAccuracy, accuracyRegionRemoved, accuracyRegionAdded].map { ($0, .maskedRegionEdit) }
    entries += [swapAccuracy, swapControlAccuracy].map { ($0, .backgroundSwap) }
    entries += [worstClassAccuracy, worstGroupAccuracy].map { ($0, .unchangedImages) }
    entries += ImageVariant.builtIn.map { (accuracy(on: $0), .variant($0, isFlipRate: false)) }
    entries += ImageVariant.builtIn.filter(\.isMisleading).map { (flipRate(on: $0), .variant($0, isFlipRate: true)) }
    return entries
  }()

  package static let all = catalog.map(\.quantity) + heatmapQuantities

  private static let testsByName = Dictionary(uniqueKeysWithValues: catalog.map { ($0.quantity.rawValue, $0.test) })

  private var test: Test? { Self.testsByName[rawValue] }

  /// The counterfactual version of the test images on which the quantity is measured, if any.
  package var variant: ImageVariant? { if case .variant(let variant, _) = test { variant } else { nil } }

  /// Whether the quantity is the fraction of the predictions that its `variant` changes, and not the accuracy.
  package var isFlipRate: Bool { if case .variant(_, isFlipRate: true) = test { true } else { false } }

  package var changesMaskedRegions: Bool { test == .maskedRegionEdit }
  package var isSwapTestMetric: Bool { test == .backgroundSwap }

  /// Whether the quantity needs masks. Masks are needed by the tests that edit masked regions, and by all heatmap
  /// metrics except deletion and insertion.
  var needsMask: Bool { changesMaskedRegions || (needsHeatmap && self != .deletion && self != .insertion) }
}

/// A quantity is encoded as its name.
extension Quantity: RawRepresentable, Codable, CodingKeyRepresentable {
  private static let byName = Dictionary(uniqueKeysWithValues: all.map { ($0.rawValue, $0) })

  /// The name to use after a prefix such as `external_`: `accuracy` for `test_accuracy`, and otherwise `rawValue`.
  package var unprefixedName: String { self == .testAccuracy ? "accuracy" : rawValue }

  package init?(rawValue: String) {
    guard let quantity = Self.byName[rawValue] else { return nil }
    self = quantity
  }
}
