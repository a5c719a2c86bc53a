import DatasetSources

/// Descriptions of the preprocessing steps, for the metadata of safetensors files.
extension Preprocessing {
  /// The values that become black and white in `usualFiles`.
  package var intensityDescription: String {
    let part = settings.rules.map { "the box \($0.measuredBox.edges) of " } ?? ""
    return switch usualFiles.scaling {
    case .range(let low, let high): "from \(low) to \(high)"
    case .percentiles(let low, let high): "from percentile \(low) to \(high) of \(part)each file"
    case .relativeRange(let low, let high):
      """
      from b + \(low) (m - b) to b + \(high) (m - b). In \(part)each file, b is the lower of 0 and percentile 10, and \
      m is the median of the foreground, without what is over 3 times as far from b as its lower quartile. The \
      foreground exceeds b by over sum(x * x) / sum(x) / 3, where x are the values clipped to b and percentile 90, \
      minus b
      """
    case .full: "from the minimum to the maximum of \(part)each file"
    case nil: "the window of each DICOM file"
    }
  }

  package var sizeDescription: String {
    let reduction = settings.maxResolution.map { "reduced to a longer side of at most \($0) pixels, then " } ?? ""
    let size = "\(format.height) x \(format.width) pixels"
    let center = settings.rules?.centerBox
    let steps = [
      settings.spacing.map { "volumes resampled to \($0) mm per pixel" },
      settings.crop.map { "cropped to \($0.size) pixels around the center of the \($0.center.rawValue)" },
      center.map { _ in "black bars cut off" },
      "\(reduction)resized to \(size) as by Pillow's Image.resize with BILINEAR in mode F",
      center.map { "the box \($0.edges) only from its own pixels" },
      format.channels == 1 ? "RGB to gray by 0.299 red + 0.587 green + 0.114 blue" : nil,
    ]
    return steps.compactMap { $0 }.joined(separator: ", ")
  }
}
