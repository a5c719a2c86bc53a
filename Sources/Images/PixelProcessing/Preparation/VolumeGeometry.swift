import DatasetSources
import Foundation
import Images

/// Undoes the preparation of a volume's slices, to put maps of them on the voxels of the scan.
package final class VolumeGeometry: Sendable {
  /// The name of the volume's file or folder and, if the file has several volumes, of its first slice.
  package let name: String

  /// The reoriented volume, without pixels and masks.
  private let stack: PixelStack

  private let resampledSize: PixelSize
  private let crop: CropWindow
  private let preparedSize: PixelSize

  /// The factor by which unequal distances between slices may multiply their number.
  private static let maxRefinement = 8.0

  init(_ stack: PixelStack, name: String, resampledSize: PixelSize, crop: CropWindow, preparedSize: PixelSize) {
    var emptyStack = stack
    emptyStack.slices = stack.slices.map { _ in [] }
    emptyStack.masks = nil
    self.stack = emptyStack
    self.name = name + (stack.part.map { " slice \($0.frames[0])" } ?? "")
    self.resampledSize = resampledSize
    self.crop = crop
    self.preparedSize = preparedSize
  }

  /// Returns a NIfTI file that lies on the scan; `nil` if the format cannot hold it. It has the voxels of a NIfTI scan,
  /// and the position of a DICOM scan. Voxels that the model has not seen are 0.
  /// - Parameter maps: by the index of their slice, maps of the prepared size with values from 0 to 1.
  package func nifti(of maps: [Int: [Float]]) -> Data? {
    let size = stack.reorientation.swapsAxes ? stack.fullSize.transposed : stack.fullSize
    let (slices, placement) = evenlySpacedSlices
    let writer =
      stack.writer ?? NIfTIWriter(columns: size.columns, rows: size.rows, slices: slices.count, placement: placement)
    // The distances of neighboring slices, rows and columns in the file; see `PixelStack.cutAlongSliceAxis`.
    let (sliceStep, rowStep, columnStep) =
      switch stack.sliceAxis {
      case 0: (1, slices.count * size.columns, slices.count)
      case 1: (size.columns, slices.count * size.columns, 1)
      default: (size.rows * size.columns, size.columns, 1)
      }
    var levels = [UInt8](repeating: 0, count: slices.count * size.rows * size.columns)
    for (position, slice) in slices.enumerated() {
      guard let map = maps[slice] else { continue }
      for (pixel, value) in restored(map).enumerated() where value > 0 {
        let (row, column) = pixel.quotientAndRemainder(dividingBy: size.columns)
        levels[position * sliceStep + row * rowStep + column * columnStep] = UInt8((255 * min(value, 1)).rounded())
      }
    }
    return writer?.file(levels: levels)
  }

  /// Returns a map in the size and the orientation of the slices in the file.
  private func restored(_ map: [Float]) -> [Float] {
    var whole = crop
    (whole.row, whole.column, whole.size) = (-crop.row, -crop.column, resampledSize)
    var values = BilinearResize.resize(map, from: preparedSize, channels: 1, to: crop.size)
    values = whole.crop(values, from: crop.size)
    values = BilinearResize.resize(values, from: resampledSize, channels: 1, to: stack.fullSize)
    return stack.reorientation.inverse.apply(to: values, rows: stack.fullSize.rows, columns: stack.fullSize.columns)
  }

  /// The index of the slice in each plane of the NIfTI file, and the `placement` of DICOM slices for `NIfTIWriter`.
  /// That format has equal distances, and so slices with unequal ones are repeated at the smallest of them.
  private var evenlySpacedSlices: (slices: [Int], placement: [SIMD3<Double>]?) {
    let order = stack.spatialOrder
    let planes = stack.dicomFrames.isEmpty ? [] : order.compactMap { stack.dicomFrames[$0].plane }
    guard planes.count == order.count, VoxelGrid(planes: planes, rows: 1, columns: 1) != nil else {
      return (Array(stack.slices.indices), nil)
    }
    let (first, last) = (planes[0], planes[planes.count - 1])
    let depths = planes.map { abs(first.height(of: $0) - first.height(of: first)) }
    let extent = depths[depths.count - 1]
    guard let minGap = zip(depths.dropFirst(), depths).map(-).min() else {
      return (order, first.steps + [first.origin])
    }
    // Files round their positions.
    let refinement = extent / Double(order.count - 1) / minGap
    let isEven = depths.enumerated().allSatisfy { abs($1 - Double($0) * refinement * minGap) < minGap / 10 }
    let gapCount = (Double(order.count - 1) * (isEven ? 1 : min(refinement, Self.maxRefinement))).rounded()
    let slices = (0...Int(gapCount)).map { position in
      let depth = extent * Double(position) / gapCount
      return order[depths.indices.min { abs(depths[$0] - depth) < abs(depths[$1] - depth) } ?? 0]
    }
    return (slices, [first.steps[0], first.steps[1], (last.origin - first.origin) / gapCount, first.origin])
  }
}
