import Kernels

/// The positions of a map's cells in the image, and the size of their receptive fields.
///
/// A cell lies at the center of its receptive field, which follows from the windows, strides and paddings of the layers
/// before it (Araujo et al., 2019, "Computing receptive fields of convolutional neural networks"). In general, cells do
/// not divide the image evenly: pooling drops the last row of an odd number, and a padded convolution with a stride
/// centers its first window on the first pixel.
package struct MapGeometry: Hashable, Sendable {
  /// The rows or the columns of a map. Lengths are in pixels of the image, whose pixel i extends from i to i + 1.
  package struct Axis: Hashable, Sendable {
    package let pixelCount: Int
    package fileprivate(set) var cellCount: Int

    /// The center of the first cell.
    package fileprivate(set) var firstCenter: Double

    /// The distance between the centers of neighboring cells.
    package fileprivate(set) var stride: Double

    /// The length of the region that can affect a cell, including padding. Infinite after layers that relate all
    /// positions, such as attention.
    package fileprivate(set) var receptiveField: Double
  }

  package let rows: Axis
  package let columns: Axis
}

extension MapGeometry {
  /// Creates a map with a cell for each pixel of an image.
  package init(height: Int, width: Int) {
    self.init(rows: Axis(pixelCount: height), columns: Axis(pixelCount: width))
  }

  package var cellCount: Int { rows.cellCount * columns.cellCount }

  /// Whether the receptive field of a cell is at least as large as the image.
  package var receptiveFieldCoversImage: Bool {
    [rows, columns].allSatisfy { $0.receptiveField >= Double($0.pixelCount) }
  }

  /// Whether the strides are in a range in which positions can be computed. Networks may come from untrusted files.
  var hasValidStrides: Bool { [rows, columns].allSatisfy { (1e-9...1e9).contains($0.stride) } }

  /// Returns the geometry of the output of a convolution or a pooling.
  package func sliding(_ window: Window) -> MapGeometry {
    MapGeometry(rows: rows.sliding(window.rows), columns: columns.sliding(window.columns))
  }

  /// Returns the geometry of another number of cells that divide the same area evenly.
  /// - Parameter aligningCorners: whether the first and last cells keep their centers instead, as with `align_corners`
  ///   in PyTorch.
  package func resized(rows rowCount: Int, columns columnCount: Int, aligningCorners: Bool = false) -> MapGeometry {
    MapGeometry(
      rows: rows.resized(to: rowCount, aligningCorners: aligningCorners),
      columns: columns.resized(to: columnCount, aligningCorners: aligningCorners))
  }

  /// Returns the geometry of a layer's output.
  /// - Parameters:
  ///   - inputs: the inputs that depend on the image, without a geometry if their positions are not cells.
  ///   - image: the geometry of the image itself.
  static func output(
    of operation: some LayerOperation, grid: PixelGrid, inputs: [(geometry: MapGeometry?, shape: Shape)],
    image: MapGeometry
  ) -> MapGeometry {
    let candidates = inputs.compactMap { input in
      input.geometry.map { operation.mapGeometry(from: $0, shape: input.shape) }
    }
    let fitting = candidates.first { $0.rows.cellCount == grid.rows && $0.columns.cellCount == grid.columns }
    let geometry = (fitting ?? candidates.first ?? image).resized(rows: grid.rows, columns: grid.columns)
    let isGlobal = candidates.count < inputs.count

    func widened(_ path: KeyPath<MapGeometry, Axis>) -> Axis {
      var axis = geometry[keyPath: path]
      let fields = candidates.map { $0[keyPath: path].receptiveField }
      axis.receptiveField = isGlobal ? .infinity : fields.reduce(axis.receptiveField, max)
      return axis
    }

    return MapGeometry(rows: widened(\.rows), columns: widened(\.columns))
  }
}

extension MapGeometry.Axis {
  fileprivate init(pixelCount: Int) {
    self.init(pixelCount: pixelCount, cellCount: pixelCount, firstCenter: 0.5, stride: 1, receptiveField: 1)
  }

  package func center(ofCell index: Int) -> Double {
    firstCenter + Double(index) * stride
  }

  fileprivate func sliding(_ window: Window.Axis) -> Self {
    // The span from the first element of the window to the last is measured in cells of the input.
    let span = Double((window.size - 1) * window.dilation)
    var result = self
    result.cellCount = window.outputSize(for: cellCount)
    result.firstCenter += (span / 2 - Double(window.paddingBefore)) * stride
    result.stride *= Double(window.stride)
    result.receptiveField += span * stride
    return result
  }

  fileprivate func resized(to count: Int, aligningCorners: Bool) -> Self {
    guard count != cellCount else { return self }
    var result = self
    result.cellCount = count
    if aligningCorners, count > 1, cellCount > 1 {
      result.stride *= Double(cellCount - 1) / Double(count - 1)
    } else {
      result.stride *= Double(cellCount) / Double(count)
      result.firstCenter += (result.stride - stride) / 2
    }
    // A larger cell merges several cells, and a smaller one interpolates between two.
    result.receptiveField += max(result.stride - stride, stride)
    return result
  }
}
