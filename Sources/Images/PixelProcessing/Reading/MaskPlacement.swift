import DatasetSources
import Foundation
import Images

/// Aligns masks with the slices of a volume by their positions in space, whatever the formats of both files.
extension PixelStack {
  /// The fraction of a mask's marked voxels that may be outside its image. Resampling can lose voxels at the border of
  /// an image.
  private static let maxFractionOutside = 0.05

  package mutating func masks(of segmentation: DICOMSegmentation, _ location: String) throws -> [[UInt8]] {
    if let masks = segmentation.masks(on: dicomFrames, rows: size.rows, columns: size.columns) { return masks }
    guard let (masks, maskGrid) = segmentation.volume, let grid else {
      throw DatasetError(location, "the DICOM segmentation refers to other images, or states no positions")
        .caused(by: .maskPosition)
    }
    return try place(masks, from: maskGrid, to: grid, location)
  }

  package mutating func masks(of volume: PixelStack, _ colors: MaskColors, _ location: String) throws -> [[UInt8]] {
    guard volume.channels == 1 else {
      throw DatasetError(location, expected: "a series of gray masks", found: "colors").caused(by: .unsupportedMask)
    }
    if let remark = FileRemark(contradictions: volume.contradictions, ofMask: true) { remarks.append(remark) }
    let masks = try colors.values(of: volume.slices, width: volume.size.columns) { "\(location): slice \($0)" }
    if let maskGrid = volume.grid, let grid, Self.arePositionsKnown(maskGrid, masks, grid) {
      return try place(masks, from: maskGrid, to: grid, location)
    }
    // DICOM and NIfTI files commonly have their rows in opposite orders.
    let haveOneFormat = dicomFrames.isEmpty == volume.dicomFrames.isEmpty
    hasConsistentMaskPosition = grid == nil && volume.grid == nil && haveOneFormat
    guard volume.size == fullSize else {
      throw DatasetError(location, expected: "a mask of the image's size, \(fullSize)", found: "\(volume.size)")
        .caused(by: .maskSize)
    }
    return masks
  }

  /// Some programs lose the size of voxels, or write the identity if they know no position. If the files have equal
  /// extents, their voxels must therefore have equal sizes, and the identity counts only if the mask agrees with it.
  private static func arePositionsKnown(_ maskGrid: VoxelGrid, _ masks: [[UInt8]], _ grid: VoxelGrid) -> Bool {
    guard maskGrid.hasExtents(of: grid), !maskGrid.hasVoxels(of: grid) else { return true }
    let own = maskGrid.affine.spacing
    let other = grid.affine.spacing
    let haveEqualPixels = abs(own.rows / other.rows - 1) < 0.01 && abs(own.columns / other.columns - 1) < 0.01
    guard haveEqualPixels, !maskGrid.affine.isIdentity else { return false }
    guard grid.affine.isIdentity else { return true }
    return maskGrid.affine.hasSameOrientationAndSpacing(of: grid.affine)
      && maskGrid.fraction(of: masks, outside: grid) == 0
  }

  private mutating func place(
    _ masks: [[UInt8]], from maskGrid: VoxelGrid, to grid: VoxelGrid, _ location: String
  ) throws -> [[UInt8]] {
    guard !maskGrid.hasVoxels(of: grid) else { return maskGrid.resample(masks, to: grid) }
    maskRemarks.insert(.placed)
    // A single slice has only a part of the mask of its volume.
    let outside = isVolume || masks.count == 1 ? maskGrid.fraction(of: masks, outside: grid) : 0
    if outside > Self.maxFractionOutside { maskRemarks.insert(.placedOutside) }
    guard outside < 1 else {
      let origins = [maskGrid, grid].map(\.affine.origin).map { String(format: "(%.6g, %.6g, %.6g)", $0.x, $0.y, $0.z) }
      throw DatasetError(
        location,
        """
        the marked region is entirely outside of the image: the mask begins at \(origins[0]) mm, and the image at \
        \(origins[1]) mm. If they belong together voxel by voxel, save the mask with the image's affine
        """
      ).caused(by: .maskPosition)
    }
    return maskGrid.resample(masks, to: grid)
  }
}
