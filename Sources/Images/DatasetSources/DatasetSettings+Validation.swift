import Files
import Images

extension DatasetSettings {
  /// The reason why pixels cannot be prepared with these settings; `nil` if they can. Settings that are decoded from
  /// a model file bypass the parser of study files, so their ranges are checked here.
  package var preparationError: String? {
    let sides = 1...PixelSize.maxSourceSide
    var errors = [
      spacing.flatMap { Self.allowedSpacings.error(for: $0, of: "spacing") },
      maxResolution.flatMap { sides.error(for: $0, of: "max_resolution") },
      intensities?.rejectionReason, ctWindow?.rejectionReason,
    ]
    for (field, size) in [("size", size), ("crop", crop?.size)] {
      guard let size else { continue }
      errors += [size.rows, size.columns].map { sides.error(for: $0, of: field) }
    }
    errors += irrelevantBoxes.filter { !$0.isValid }.map { "irrelevant_boxes: invalid box \($0.sides)" }
    return errors.firstError
  }
}

extension IntensityScaling {
  fileprivate var rejectionReason: String? {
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
