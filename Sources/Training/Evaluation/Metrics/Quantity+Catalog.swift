import Attribution

/// The list of all quantities (kinds of metrics).
extension Quantity {
  /// The standard metrics of a classifier. They have intervals, and also exist per patient, per group and on external
  /// test sets.
  package static let predictionQuantities: [Quantity] = [
    .testAccuracy,
    .auroc,
    .averagePrecision,
    .balancedAccuracy,
    .sensitivity,
    .specificity,
    .calibrationError,
    .brierScore,
    .quadraticKappa,
    .meanAbsoluteError,
  ]

  /// The quantities that are a minimum over classes or groups. In a cross-validation, they are computed once from the
  /// pooled outcomes of all folds. The mean of the folds' separate minima could be far below the accuracy of every
  /// class or group.
  package static let minima: [Quantity] = [.worstClassAccuracy, .worstGroupAccuracy]

  /// The quantities that users can name, in the order of their columns in tables.
  package static let all =
    predictionQuantities + Edit.all.flatMap(\.quantities) + [.misleading, .agreeing] + minima + heatmapQuantities

  package static let ordinalQuantities = predictionQuantities.filter { $0.requirement == .orderedClasses }

  /// Whether the quantity needs masks, as do all metrics of heatmaps except deletion and insertion.
  package var needsMask: Bool {
    requirement == .irrelevantRegions || (needsHeatmap && self != .deletion && self != .insertion)
  }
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
