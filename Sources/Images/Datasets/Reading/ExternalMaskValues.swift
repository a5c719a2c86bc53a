import DatasetSources
import Images

/// Converts the masks of an external test set to the values of the training masks, since another source may mark the
/// same region with 1 instead of 255, or with smooth edges.
struct ExternalMaskValues {
  /// A mask with more values was resized or compressed, unless the training masks have as many.
  private static let maxLabels = 16

  /// The value in the training masks for each of the 256 values in a file.
  private let converted: [UInt8]

  private let hasManyLabels: Bool

  /// - Parameters:
  ///   - format: that of the training images.
  ///   - maskValues: those of the study file.
  init(_ format: ImageFormat, _ maskValues: MaskValues) {
    let region = format.masksMarkIrrelevantRegion ? Region.marker : .inside
    let marked = format.segments.first { $0.region == region && $0.value != 0 }?.value
    let known = Set(format.segments.map(\.value) + [0])
    converted = (0...UInt8.max).map { value in
      // If the study file selects some values, others stand for other structures, except for white.
      let isMarked = maskValues.areBinary || value == 255
      return isMarked && !known.contains(value) ? marked ?? value : value
    }
    hasManyLabels = known.count > Self.maxLabels
  }

  func convert(_ mask: [UInt8]) -> [UInt8] {
    var isPresent = [Bool](repeating: false, count: 256)
    for value in mask {
      isPresent[Int(value)] = true
    }
    guard !hasManyLabels, isPresent.count(where: { $0 }) > Self.maxLabels else {
      return mask.map { converted[Int($0)] }
    }
    let threshold = (mask.max() ?? 0) / 2
    return mask.map { $0 > threshold ? converted[255] : 0 }
  }
}
