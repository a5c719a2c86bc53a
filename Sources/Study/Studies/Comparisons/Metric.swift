import Attribution
import Evaluation

/// A metric of a trained model on the test images, by which arms (training configurations) are compared.
package struct Metric: Sendable, Hashable {
  package typealias Quantity = Attribution.Quantity

  /// The kind of metric, such as accuracy or IoU, regardless of the attribution method and the test set.
  package let quantity: Quantity

  /// The method that computes the heatmaps; `nil` for metrics of predictions.
  package let method: AttributionMethodKind?

  package let scope: Scope

  /// The test set on which a metric is computed, and whether images or patients are counted. The empty scope means per
  /// image on the internal test set.
  package struct Scope: OptionSet, Sendable, Hashable {
    package let rawValue: Int

    package init(rawValue: Int) {
      self.rawValue = rawValue
    }

    /// The metric is computed on the external test set, or is averaged over the external test sets if there are
    /// several.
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

  /// All metrics with a non-empty `scope`: the patient-level metrics and the metrics of external test sets.
  package static let scoped: [Metric] = [Scope.patients, .external, [.external, .patients]].flatMap { scope in
    Quantity.predictionQuantities.map { Metric($0, scope: scope) }
  }

  /// All image-level metrics of the internal test set, except metrics of named mask regions such as `hirescam_on_hair`.
  package static let all = all(regions: [])

  /// Returns all image-level metrics of the internal test set, including metrics for the named mask `regions`.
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

  /// Returns the `name` for a dataset. Without a positive class, it has `recall_CLASS` for sensitivity and specificity.
  package func columnName(in source: ImageSource) -> String {
    guard source.lacksPositiveClass, let recalled = quantity.recalledClass(in: source.format) else { return name }
    return name.replacing(quantity.rawValue, with: "recall_\(recalled)")
  }

  package init?(name: String) {
    guard let metric = Self.byName[name] ?? Self.regionMetric(named: name) else { return nil }
    self = metric
  }

  /// Parses a metric name of the form `METHOD_on_REGION`, such as `hirescam_on_hair`; `nil` for other names. Whether a
  /// dataset has the region is checked separately, by `isDefined(for:)`.
  private static func regionMetric(named name: String) -> Metric? {
    guard let match = name.wholeMatch(of: /(\w+)_on_([a-z][a-z0-9]*)/) else { return nil }
    let method = AttributionMethodKind.allCases.first { $0.rawValue == match.1 }
    return method.map { Metric($0, .onRegion(String(match.2))) }
  }

  private static let byName = Dictionary(uniqueKeysWithValues: (all + scoped).map { ($0.name, $0) })

  /// Returns whether the images have what the metric needs, such as masks.
  package func isDefined(for source: ImageSource) -> Bool {
    if let region = quantity.regionName { return source.regions.contains(.named(region)) }
    return switch quantity.requirement {
    case .nothing: !quantity.needsMask || source.hasMasks
    case .twoClasses: source.format.classes.count == 2
    case .orderedClasses: source.customDataset?.settings.areClassesOrdered == true
    case .ownImages, .concepts: source.customDataset != nil
    case .irrelevantRegions: source.hasIrrelevantRegions
    case .objects: source.customDataset != nil && !source.format.masksMarkIrrelevantRegion
    // Any variant suffices, so that one list of comparisons can serve several demos.
    case .variants: !source.variants.isEmpty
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
