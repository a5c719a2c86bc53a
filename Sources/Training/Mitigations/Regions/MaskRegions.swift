import Attribution
import Images

/// The regions that a localizer tells apart: each structure that the masks mark as relevant, such as the cavities and
/// the muscle of a heart.
package struct MaskRegions: Sendable {
  /// Masks with more values number their objects, or have smooth edges.
  private static let maxCount = 8

  /// The weight of each of the 256 mask values, per region.
  private let weights: [[Float]]

  private let format: ImageFormat

  package init(_ format: ImageFormat) {
    self.format = format
    let values = format.segments.filter { $0.region == .inside }.map(\.value)
    // Binary masks have 1 in some file formats and 255 in others, and a dataset may mix these.
    let areBinary = Set(values) == [1, 255]
    let marksStructures = !format.hasSoftMasks && !format.masksMarkIrrelevantRegion && !areBinary
    guard marksStructures, (2...Self.maxCount).contains(values.count) else {
      weights = [format.maskWeights]
      return
    }
    weights = values.map { value in
      (UInt8.min...UInt8.max).map { $0 == value ? 1 : 0 }
    }
  }

  package var count: Int { weights.count }

  /// Returns the fractions of each cell that show the background and each region: cells x (1 + `count`). Their sum is
  /// less than 1 if a box leaves open what a part of the cell shows.
  /// - Parameter mask: height x width.
  package func fractions(of mask: [UInt8], _ downsampling: AreaDownsampling) -> [Float] {
    let byRegion = weights.map { weights in
      downsampling.downsample(mask.map { weights[Int($0)] })
    }
    let uncertainPixels = MaskBoxes(mask, format)?.uncertainPixels
    let certain = uncertainPixels.map { isUncertain in
      weights.map { weights in downsampling.downsample(zip(mask, isUncertain).map { $1 ? 0 : weights[Int($0)] }) }
    }
    return (0..<downsampling.geometry.cellCount).flatMap { cell -> [Float] in
      let background = max(1 - byRegion.reduce(0) { $0 + $1[cell] }, 0)
      return [background] + (certain ?? byRegion).map { $0[cell] }
    }
  }
}
