import Files
import Images

extension DatasetSettings {
  /// The reason why pixels cannot be prepared with these settings; `nil` if they can. It is for settings from the file
  /// of a model, and allows all that a study file allows.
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
    return (errors + irrelevantBoxes.map(\.rejectionReason)).firstError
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

extension PixelBox {
  fileprivate var rejectionReason: String? {
    let sides = [left, top, right, bottom]
    let isValid = sides.allSatisfy((0...PixelSize.maxFileSide).contains) && left < right && top < bottom
    return isValid ? nil : "irrelevant_boxes: invalid box \(sides)"
  }
}
