import Documents

/// The intensities that are mapped to black and to white. Values between them are scaled linearly, others are clipped.
package enum IntensityScaling: Codable, Sendable, Equatable {
  /// The range of the pixel type for 8-bit data and 16-bit image files; otherwise the extremes of each center.
  case full

  /// Percentiles of the center of each image or volume, 0 to 100, interpolated linearly.
  case percentiles(low: Double, high: Double)

  /// Fixed intensities, the same for all images.
  case range(low: Double, high: Double)

  /// A range in the unit of each image or volume, in which the `Bulk` of its center has its base at 0 and its level
  /// at 1. Study files cannot state it.
  case relativeRange(low: Double, high: Double)

  package static let usualPercentiles = percentiles(low: 0.5, high: 99.5)

  private static let allowedPercentiles = 0.0...100
  private static let allowedIntensities = -1e30...1e30

  package init(_ field: DocumentField) throws {
    if field.node.text == "full" {
      self = .full
      return
    }
    guard field.node.fields != nil else {
      throw field.error(expected: "`full`, `{percentiles: [low, high]}` or `{range: [low, high]}`")
    }
    let fields = try field.fields(known: ["percentiles", "range"])
    let isRange = fields["range"] != nil
    guard let bounds = fields["percentiles"] ?? fields["range"], !isRange || fields["percentiles"] == nil else {
      throw field.error(expected: "either `percentiles` or `range`", found: isRange ? "both" : "neither")
    }
    let expected = "two numbers in ascending order"
    let (lowField, highField) = try bounds.pair(expected: expected)
    let allowed = isRange ? Self.allowedIntensities : Self.allowedPercentiles
    let low = try lowField.number(in: allowed)
    let high = try highField.number(in: allowed)
    self = isRange ? .range(low: low, high: high) : .percentiles(low: low, high: high)
    guard isValid else { throw bounds.error(expected: expected, found: "\(low) and \(high)") }
  }

  /// Whether the bounds are in their allowed range, and `low` is less than `high`.
  var isValid: Bool {
    switch self {
    case .full: true
    case .percentiles(let low, let high): [low, high].allSatisfy(Self.allowedPercentiles.contains) && low < high
    case .range(let low, let high), .relativeRange(let low, let high):
      [low, high].allSatisfy(Self.allowedIntensities.contains) && low < high
    }
  }
}
