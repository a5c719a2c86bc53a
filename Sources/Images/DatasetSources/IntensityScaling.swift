import Documents
import Files

/// The intensities that are mapped to black and to white. Values between them are scaled linearly, others are clipped.
package enum IntensityScaling: Codable, Sendable, Equatable {
  /// The range of the pixel type for 8-bit data and 16-bit image files; otherwise each file's minimum and maximum.
  case full

  /// Percentiles of each image or volume, 0 to 100, interpolated linearly.
  case percentiles(low: Double, high: Double)

  case range(low: Double, high: Double)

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
    switch (fields["percentiles"], fields["range"]) {
    case (let percentiles?, nil):
      let (low, high) = try Self.bounds(percentiles, in: Self.allowedPercentiles)
      self = .percentiles(low: low, high: high)
    case (nil, let range?):
      let (low, high) = try Self.bounds(range, in: Self.allowedIntensities)
      self = .range(low: low, high: high)
    default:
      throw field.error(expected: "either `percentiles` or `range`", found: fields["range"] == nil ? "neither" : "both")
    }
  }

  private static func bounds(_ field: DocumentField, in range: ClosedRange<Double>) throws -> (Double, Double) {
    let (low, high) = try field.pair(expected: "two numbers in ascending order")
    let bounds = (try low.number(in: range), try high.number(in: range))
    guard bounds.0 < bounds.1 else {
      throw field.error(expected: "two numbers in ascending order", found: "\(bounds.0) and \(bounds.1)")
    }
    return bounds
  }

  /// The reason why decoded bounds are invalid; `nil` if they are valid.
  var rejectionReason: String? {
    func error(_ low: Double, _ high: Double, in range: ClosedRange<Double>) -> String? {
      range.error(for: low, of: "intensities") ?? (low...range.upperBound).error(for: high, of: "intensities")
    }

    return switch self {
    case .full: nil
    case .percentiles(let low, let high): error(low, high, in: Self.allowedPercentiles)
    case .range(let low, let high): error(low, high, in: Self.allowedIntensities)
    }
  }
}
