import Randomness

/// Exchanges and removes the irrelevant regions of images. Object masks mark the relevant region, so that the rest of
/// every image is irrelevant. Artifact masks mark an irrelevant region, such as a ruler, in some images. An exchange
/// then removes the artifact of the image, and copies the artifact of the other image to the same position.
package struct RegionEditor {
  private let height: Int
  private let width: Int
  private let channels: Int
  private let marksArtifacts: Bool

  /// - Parameter channels: the number of channels of the pixels to change. Gray images may be repeated in several
  ///   channels.
  package init(_ format: ImageFormat, channels: Int) {
    height = format.height
    width = format.width
    self.channels = channels
    marksArtifacts = format.masksMarkIrrelevantRegion
  }

  /// Replaces an image's irrelevant region by the irrelevant region of another image.
  /// - Parameters:
  ///   - pixels: height x width x channels, from -1 to 1.
  ///   - region: whether each pixel is irrelevant.
  package func exchange(_ pixels: inout [Float], region: [Bool], with other: (pixels: [Float], region: [Bool])) {
    // Whether the other image's irrelevant region covers only a part of the region to replace.
    let hasGap = zip(region, other.region).contains { $0 && !$1 }
    guard marksArtifacts else {
      // Without inpainting, the image would show the object of the other image as well.
      let source = hasGap ? inpainted(other.pixels, known: other.region) : other.pixels
      copy(source, to: &pixels, where: region)
      return
    }
    if hasGap { remove(&pixels, region: region) }
    copy(other.pixels, to: &pixels, where: other.region)
  }

  /// Replaces a region by the center of another image, which is mirrored at its edges.
  package func fill(_ pixels: inout [Float], region: [Bool], mirroring center: PixelRectangle, of other: [Float]) {
    func mirrored(_ position: Int, into range: Range<Int>) -> Int {
      let distance = position < range.lowerBound ? range.lowerBound - 1 - position : position - range.lowerBound
      let offset = distance % (2 * range.count)
      return range.lowerBound + min(offset, 2 * range.count - 1 - offset)
    }

    for pixel in region.indices where region[pixel] {
      let source = mirrored(pixel / width, into: center.rows) * width + mirrored(pixel % width, into: center.columns)
      for channel in 0..<channels {
        pixels[pixel * channels + channel] = other[source * channels + channel]
      }
    }
  }

  /// Inpaints an image's irrelevant region from the pixels around it.
  package func remove(_ pixels: inout [Float], region: [Bool]) {
    guard region.contains(true) else { return }
    copy(inpainted(pixels, known: region.inverted), to: &pixels, where: region)
  }

  /// Replaces an irrelevant region by uniform noise.
  package func fillWithNoise(_ pixels: inout [Float], region: [Bool], _ random: inout RandomGenerator) {
    for pixel in region.indices where region[pixel] {
      for channel in 0..<channels {
        pixels[pixel * channels + channel] = Float(random.uniform()) * 2 - 1
      }
    }
  }

  /// Replaces a region of an image by the same region of another image.
  package func copy(_ source: [Float], to pixels: inout [Float], where region: [Bool]) {
    for pixel in region.indices where region[pixel] {
      for value in pixel * channels..<(pixel + 1) * channels {
        pixels[value] = source[value]
      }
    }
  }

  /// Interpolates unknown pixels by the pull-push method (Gortler et al., 1996): known pixels are averaged on ever
  /// coarser grids and interpolated back. The result is gray if no pixel is known.
  private func inpainted(_ pixels: [Float], known: [Bool]) -> [Float] {
    var levels = [Level(height: height, width: width, values: pixels, weights: known.map { $0 ? 1 : 0 })]
    for value in levels[0].values.indices where !known[value / channels] {
      levels[0].values[value] = 0
    }
    while let last = levels.last, last.height * last.width > 1 {
      levels.append(last.reduced(channels))
    }
    for index in levels.indices.dropLast().reversed() {
      levels[index].fill(from: levels[index + 1], channels)
    }
    return levels[0].values
  }

  private struct Level {
    var height: Int
    var width: Int

    /// The values, height x width x channels. A value is 0 if its weight is 0.
    var values: [Float]

    /// The known fraction of each cell, height x width, 0...1.
    var weights: [Float]

    /// The next coarser grid: the weighted mean of each block of 2 x 2 cells.
    func reduced(_ channels: Int) -> Level {
      let (rows, columns) = ((height + 1) / 2, (width + 1) / 2)
      var sums = [Float](repeating: 0, count: rows * columns * channels)
      var weightSums = [Float](repeating: 0, count: rows * columns)
      for row in 0..<height {
        for column in 0..<width {
          let cell = row * width + column
          let target = row / 2 * columns + column / 2
          guard weights[cell] > 0 else { continue }
          weightSums[target] += weights[cell]
          for channel in 0..<channels {
            sums[target * channels + channel] += weights[cell] * values[cell * channels + channel]
          }
        }
      }
      for cell in weightSums.indices where weightSums[cell] > 0 {
        for channel in 0..<channels {
          sums[cell * channels + channel] /= weightSums[cell]
        }
      }
      return Level(height: rows, width: columns, values: sums, weights: weightSums.map { min(1, $0) })
    }

    /// Fills unknown cells by bilinear interpolation of the next coarser grid.
    mutating func fill(from coarse: Level, _ channels: Int) {
      for row in 0..<height {
        // The coarse row that contains this row, and the next nearest one, at 1/4 and 3/4 of a coarse row.
        let nearRow = row / 2
        let farRow = min(max(row / 2 + (row % 2 == 0 ? -1 : 1), 0), coarse.height - 1)
        for column in 0..<width where weights[row * width + column] < 1 {
          let nearColumn = column / 2
          let farColumn = min(max(column / 2 + (column % 2 == 0 ? -1 : 1), 0), coarse.width - 1)
          let cell = row * width + column
          for channel in 0..<channels {
            func value(_ row: Int, _ column: Int) -> Float {
              coarse.values[(row * coarse.width + column) * channels + channel]
            }

            let interpolated =
              (9 * value(nearRow, nearColumn) + 3 * value(nearRow, farColumn) + 3 * value(farRow, nearColumn)
                + value(farRow, farColumn)) / 16
            values[cell * channels + channel] +=
              (1 - weights[cell]) * (interpolated - values[cell * channels + channel])
          }
        }
      }
    }
  }
}

extension Array {
  /// The pixels of an image, moved by half of its height and width and wrapped around at its edges. For a region, this
  /// is a control of the same shape and size.
  package func shiftedByHalf(width: Int) -> [Element] {
    let height = count / width
    return indices.map { pixel in
      let row = (pixel / width + height / 2) % height
      let column = (pixel % width + width / 2) % width
      return self[row * width + column]
    }
  }
}
