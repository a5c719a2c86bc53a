import DatasetSources

/// Rearranges the voxels of a stack together with its masks, which must have been read.
extension PixelStack {
  /// Cuts a volume along the axis on which its slices were acquired, if that is not the last one of its file.
  mutating func cutAlongSliceAxis() {
    guard sliceAxis != 2 else { return }
    let (count, width) = sliceAxis == 0 ? (size.columns, size.rows) : (size.rows, size.columns)
    let (sliceStep, columnStep) = sliceAxis == 0 ? (1, size.columns) : (size.columns, 1)

    // Each stored slice gives one row of each new slice.
    func cut<Value>(_ stored: [[Value]]) -> [[Value]] {
      (0..<count).map { slice in
        stored.flatMap { values in (0..<width).map { values[slice * sliceStep + $0 * columnStep] } }
      }
    }

    size = PixelSize(rows: slices.count, columns: width)
    fullSize = size
    slices = cut(slices)
    masks = masks.map(cut)
    grid = nil
    guard count > 1 else { return }
    let axis = sliceAxis == 0 ? "first" : "second"
    remarks.append(
      FileRemark(.slicing, "slices are cut and numbered along the \(axis) axis, on which they are thickest"))
  }

  /// Orders and flips rows and columns like those of a dataset. Slices in another plane stay as they are.
  package mutating func reorient(to planes: SlicePlanes) {
    guard let reorientation = orientation.flatMap(planes.reorientation) else { return }
    self.reorientation = reorientation
    guard reorientation.movesPixels else { return }
    if grid?.affine.isIdentity == true {
      let text =
        "reoriented by its transform, although that is the identity, which programs write if they know no position"
      remarks.append(FileRemark(.orientation, text))
    }
    let (rows, columns) = (size.rows, size.columns)
    // One slice at a time, so that the volume is not in memory twice.
    for index in slices.indices {
      slices[index] = reorientation.apply(to: slices[index], rows: rows, columns: columns)
    }
    masks = masks?.map { reorientation.apply(to: $0, rows: rows, columns: columns) }
    grid = nil
    guard reorientation.swapsAxes else { return }
    size = size.transposed
    fullSize = fullSize.transposed
    spacing = spacing.map { (rows: $0.columns, columns: $0.rows) }
  }

  /// The indices of the slices in the order of their positions, in the direction from the first to the second.
  var spatialOrder: [Int] {
    let planes = dicomFrames.compactMap(\.plane)
    guard planes.count > 1, planes.count == dicomFrames.count else { return Array(slices.indices) }
    let heights = planes.map(planes[0].height)
    return heights.indices.sorted { heights[1] < heights[0] ? heights[$0] > heights[$1] : heights[$0] < heights[$1] }
  }

  /// The index of the middle slice. Of two, it is the same one in whichever order the slices are stored.
  var middleSlice: Int { spatialOrder[(reorientation.hasReversedSlices ? slices.count - 1 : slices.count) / 2] }
}
