import DatasetSources

/// The meaning of the values in the masks of a dataset.
package enum MaskEncoding {
  /// Each value stands for a region.
  case labels

  /// The values are 0 and 255, with the noise of lossy compression.
  case noisyBinary

  /// The values are weights, as in eye-gaze maps.
  case weights

  /// Determines the encoding from the study file or, if it does not state one, from the values in the files.
  package init(_ values: MaskValues, _ histogram: MaskHistogram) {
    if values.areSoft == true {
      self = .weights
    } else if values.allowsThresholding, histogram.isBinaryWithNoise {
      self = .noisyBinary
    } else if values.mayBeSoft, histogram.isGradual {
      self = .weights
    } else {
      self = .labels
    }
  }

  /// Converts the masks of a file to the values that datasets store. The largest weight of each file becomes 255.
  package func normalized(_ masks: [[UInt8]]) -> [[UInt8]] {
    switch self {
    case .labels: return masks
    case .noisyBinary: return masks.map { mask in mask.map { $0 >= MaskHistogram.threshold ? 255 : 0 } }
    case .weights:
      let maximum = max(1, Int(masks.compactMap { $0.max() }.max() ?? 0))
      return masks.map { mask in mask.map { UInt8((Int($0) * 255 + maximum / 2) / maximum) } }
    }
  }

  /// Replaces each value of a mask by its entry in a table of 256. A mask with more than `maxValues` different values
  /// is taken for a blurred binary mask, and is thresholded first, unless all are low, as the numbers of labels are.
  package static func translated(_ mask: [UInt8], by table: [UInt8], maxValues: Int) -> [UInt8] {
    let values = mask.presentValues
    guard values.count > maxValues, let maximum = values.last, maximum >= MaskHistogram.threshold else {
      return mask.map { table[Int($0)] }
    }
    return mask.map { $0 > maximum / 2 ? table[255] : 0 }
  }
}

extension MaskValues {
  /// Whether the study file leaves it open what mask values mean.
  package var mayBeSoft: Bool { areSoft == nil && configuredValues.isEmpty && labels.isEmpty }

  package func nameOrNumber(of value: UInt8) -> String { name(of: value) ?? "\(value)" }

  /// Returns the values with which masks of an encoding are prepared.
  package func resolving(_ encoding: MaskEncoding) -> MaskValues {
    var values = self
    if encoding == .weights { values.areSoft = true }
    return values
  }
}
