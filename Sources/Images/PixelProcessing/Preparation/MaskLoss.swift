import DatasetSources

/// The step of the preparation that removes all that a mask marks, which happens to small lesions.
package enum MaskLoss: CaseIterable {
  /// Resampling to `spacing`.
  case resampling

  case cropping

  /// Resizing to `size`, also while a large image is decoded.
  case resizing

  /// The step as the subject of a sentence, such as `resizing to 32 x 32 pixels`.
  package func step(_ settings: DatasetSettings) -> String {
    switch self {
    case .resampling: "resampling" + (settings.spacing.map { " to \($0) mm" } ?? "")
    case .cropping: "cropping" + (settings.crop.map { " to \($0.size) pixels" } ?? "")
    case .resizing: "resizing" + (settings.size.map { " to \($0) pixels" } ?? "")
    }
  }

  /// The cause and the fix, as sentences without the last period.
  package func advice(_ settings: DatasetSettings) -> String {
    let tooSmall = "What they mark is smaller or thinner than the new pixels."
    switch self {
    case .resampling: return "\(tooSmall) Set a smaller `spacing`"
    case .resizing: return "\(tooSmall) Set a larger `size`, or keep the detail of a part of each image with `crop`"
    case .cropping:
      let center = settings.needsMasks ? "" : ", or `center: mask`"
      return "What they mark is outside of the crop. In `crop`, set a larger `size`\(center)"
    }
  }
}
