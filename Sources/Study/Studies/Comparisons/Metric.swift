import Attribution

/// A metric of a trained model on the test images, by which arms (training configurations) are compared.
package struct Metric: Sendable, Hashable {
  package typealias Quantity = Attribution.Quantity

  /// The kind of metric, such as accuracy or IoU, regardless of the attribution method and the test set.
  package let quantity: Quantity

  /// The method that computes the heatmaps; `nil` for metrics of predictions.
  package let method: AttributionMethodKind?

  package let scope: Scope

  /// The test set of a metric, and whether it is per patient. If empty, it is per image of the internal test set.
  package struct Scope: OptionSet, Sendable, Hashable {
    package let rawValue: Int

    package init(rawValue: Int) {
      self.rawValue = rawValue
    }

    /// The external test set. With several, the metric is the mean over them.
    package static let external = Scope(rawValue: 1)

    /// The metric counts one prediction per patient, made from the mean logits of the patient's images.
    package static let patients = Scope(rawValue: 2)
  }

  package init(_ method: AttributionMethodKind, _ quantity: Quantity) {
    precondition(quantity.needsHeatmap, "\(quantity.rawValue) is not a heatmap metric")
    self.method = method
    scope = []
    self.quantity = quantity
  }

  package init(_ quantity: Quantity, scope: Scope = []) {
    precondition(scope.isEmpty || Quantity.predictionQuantities.contains(quantity), "\(quantity.rawValue) has no scope")
    precondition(!quantity.needsHeatmap, "\(quantity.rawValue) is a heatmap metric")
    method = nil
    self.scope = scope
    self.quantity = quantity
  }

  /// The fraction of the HiResCAM heatmap inside the mask: the metric of the paper that heatsweep replicates.
  package static let hirescamInside = Metric(.hirescam, .inside)

  package static let testAccuracy = Metric(.testAccuracy)
  package static let robustAccuracy = Metric(.robustAccuracy)
  package static let swapAccuracy = Metric(.swapAccuracy)
  package static let swapControlAccuracy = Metric(.swapControlAccuracy)

  /// The metrics with a `scope`: those per patient, and those of external test sets.
  package static let scoped: [Metric] = [Scope.patients, .external, [.external, .patients]].flatMap { scope in
    Quantity.predictionQuantities.map { Metric($0, scope: scope) }
  }

  /// The metrics of the internal test set, except those of named mask regions, such as `hirescam_on_hair`.
  package static let all = all(regions: [])

  /// Returns the metrics of the internal test set, including those of named mask regions, such as `hair`.
  package static func all(regions: [String]) -> [Metric] {
    let mapMetrics = AttributionMethodKind.allCases.flatMap { method in
      Quantity.heatmapQuantities(regions: regions).map { Metric(method, $0) }
    }
    return Quantity.all.filter { !$0.needsHeatmap }.map { Metric($0) } + mapMetrics
  }

  /// The name in study files, `results.csv` and `summary.json`, such as `hirescam_inside` or `external_auroc`.
  package var name: String {
    if let method { return "\(method.rawValue)_\(quantity.rawValue)" }
    guard !scope.isEmpty else { return quantity.rawValue }
    let prefix = (scope.contains(.external) ? "external_" : "") + (scope.contains(.patients) ? "patient_" : "")
    return prefix + quantity.unprefixedName
  }

  package init?(name: String) {
    guard let metric = Self.byName[name] ?? Self.regionMetric(named: name) else { return nil }
    self = metric
  }

  /// Returns the metric with a name such as `hirescam_on_hair`. `isDefined(for:)` says if a dataset has that region.
  private static func regionMetric(named name: String) -> Metric? {
    guard let match = name.wholeMatch(of: /(\w+)_on_([a-z][a-z0-9]*)/) else { return nil }
    let method = AttributionMethodKind.allCases.first { $0.rawValue == match.1 }
    return method.map { Metric($0, .onRegion(String(match.2))) }
  }

  private static let byName = Dictionary(uniqueKeysWithValues: (all + scoped).map { ($0.name, $0) })

  /// Returns whether the images have what the metric needs, such as masks.
  package func isDefined(for source: ImageSource) -> Bool {
    if let region = quantity.regionName { return source.regions.contains(.named(region)) }
    // Demo datasets have different edited test sets (variants), such as one without the marker. Any variant counts,
    // so that a study file can plan the same comparisons for several demo datasets.
    if quantity.variant != nil { return !source.variants.isEmpty }
    return switch quantity {
    // Before the images are read, `classes` is empty, so that both count as defined.
    case .sensitivity, .specificity: source.format.classes.count <= 2
    case .robustAccuracy, .accuracyRegionRemoved, .accuracyRegionAdded: source.mayHaveIrrelevantRegions
    case .swapAccuracy, .swapControlAccuracy: source.customDataset != nil && !source.format.masksMarkIrrelevantRegion
    default: !quantity.needsMask || source.mayHaveMasks
    }
  }
}

/// A metric is encoded as its name.
extension Metric: Codable {
  package init(from decoder: any Decoder) throws {
    let container = try decoder.singleValueContainer()
    let name = try container.decode(String.self)
    guard let metric = Metric(name: name) else {
      throw DecodingError.dataCorruptedError(in: container, debugDescription: "unknown metric '\(name)'")
    }
    self = metric
  }

  package func encode(to encoder: any Encoder) throws {
    try name.encode(to: encoder)
  }
}
