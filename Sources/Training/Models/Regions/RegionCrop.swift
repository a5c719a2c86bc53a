import Images

/// The part of an image that a second pass sees: the predicted region, enlarged to the size of the image, on gray.
///
/// The crop changes continuously with the map: its edge is antialiased, and its box lies between pixels. Another batch
/// or CPU rounds the map differently, which would otherwise move an edge by a whole pixel now and then.
package struct RegionCrop: Sendable {
  private let width: Int
  private let height: Int

  /// The opacity of each pixel of the image, from 0 (removed) to 1 (kept).
  private let opacities: [Float]

  /// The bounding box of the kept pixels.
  package let rows: Range<Float>
  package let columns: Range<Float>

  /// The margin around the region, as a fraction of the image's longer side. The edge of a lesion says much about it.
  private static let margin = 0.022

  /// The probabilities, relative to the highest one, over which a pixel goes from outside the region to inside it.
  static let edge: ClosedRange<Float> = 0.495...0.505

  /// The minimum mass of a part of the region, relative to the largest part. Smaller parts are probably errors. Two
  /// lungs are both kept.
  static let minPartMass: Float = 0.4

  /// Creates the crop around the most probable region, even if it is improbable.
  package init(_ map: RegionMap) {
    let probabilities = map.probabilities
    let width = map.width
    let height = probabilities.count / width
    let region = Self.region(probabilities, width: width)
    opacities = Self.dilated(region, width: width, radius: Self.marginInPixels(height: height, width: width))
    var rowMaxima = [Float](repeating: 0, count: height)
    var columnMaxima = [Float](repeating: 0, count: width)
    for row in 0..<height {
      for column in 0..<width {
        rowMaxima[row] = max(rowMaxima[row], opacities[row * width + column])
        columnMaxima[column] = max(columnMaxima[column], opacities[row * width + column])
      }
    }
    self.width = width
    self.height = height
    rows = Self.extent(of: rowMaxima)
    columns = Self.extent(of: columnMaxima)
  }

  /// Creates the crop that keeps all pixels of a box.
  package init(_ box: CenterBox, in format: ImageFormat) {
    width = format.width
    height = format.height
    let pixels = box.pixels(height: height, width: width)
    opacities = [Float](repeating: 1, count: format.pixelsPerImage)
    rows = Float(pixels.rows.lowerBound)..<Float(pixels.rows.upperBound)
    columns = Float(pixels.columns.lowerBound)..<Float(pixels.columns.upperBound)
  }

  static func marginInPixels(height: Int, width: Int) -> Int {
    Int((margin * Double(max(width, height))).rounded())
  }

  /// Returns how much each pixel belongs to one of the large parts of the region, from 0 to 1.
  private static func region(_ probabilities: [Float], width: Int) -> [Float] {
    guard let highest = probabilities.max(), highest > 0 else { return probabilities.map { _ in 1 } }
    let memberships = probabilities.map { probability in
      min(max((probability / highest - edge.lowerBound) / (edge.upperBound - edge.lowerBound), 0), 1)
    }
    let parts = memberships.map { $0 > 0 }.connectedParts(width: width)
    let masses = parts.map { part in part.reduce(0) { $0 + memberships[$1] * probabilities[$1] / highest } }
    let minMass = minPartMass * (masses.max() ?? 0)
    var region = [Float](repeating: 0, count: probabilities.count)
    for (part, mass) in zip(parts, masses) where mass >= minMass {
      for pixel in part {
        region[pixel] = memberships[pixel]
      }
    }
    return region
  }

  /// Returns the maximum in a square of `2 * radius + 1` pixels per side around each pixel.
  private static func dilated(_ values: [Float], width: Int, radius: Int) -> [Float] {
    /// Returns the maxima along rows or along columns, of which `length` pixels lie `step` values apart.
    func spread(_ values: [Float], step: Int, length: Int) -> [Float] {
      var maxima = values
      for pixel in values.indices where values[pixel] > 0 {
        let position = pixel / step % length
        for offset in -min(radius, position)...min(radius, length - 1 - position) {
          maxima[pixel + offset * step] = max(maxima[pixel + offset * step], values[pixel])
        }
      }
      return maxima
    }

    return spread(spread(values, step: 1, length: width), step: width, length: values.count / width)
  }

  /// Returns the range that some opacities along an axis cover, in which a pixel at an end counts by its opacity.
  private static func extent(of opacities: [Float]) -> Range<Float> {
    let highest = opacities.max() ?? 1

    func gap(before opacities: some Sequence<Float>) -> Float {
      var reached: Float = 0
      var gap: Float = 0
      for opacity in opacities {
        reached = max(reached, opacity / highest)
        gap += 1 - reached
      }
      return gap
    }

    return gap(before: opacities)..<Float(opacities.count) - gap(before: opacities.reversed())
  }

  /// Returns the crop of the only image of a dataset, and of its mask.
  package func apply(to image: ImageDataset) -> ImageDataset {
    let channels = image.format.channels
    let pixels = image.pixels(of: 0, channels: channels)
    let mask = image.mask(of: 0)
    let horizontal = Self.taps(count: width, within: columns)
    var croppedPixels = [Float](repeating: 0, count: pixels.count)
    var croppedMask = mask
    for (y, row) in Self.taps(count: height, within: rows).enumerated() {
      for (x, column) in horizontal.enumerated() {
        croppedMask[y * width + x] = mask[row.nearest * width + column.nearest]
        let opacity = row.cover { sourceRow in column.cover { opacities[sourceRow * width + $0] } }
        guard opacity > 0 else { continue }
        for channel in 0..<channels {
          let value = row.mix { sourceRow in column.mix { pixels[(sourceRow * width + $0) * channels + channel] } }
          croppedPixels[(y * width + x) * channels + channel] = opacity * value
        }
      }
    }
    return image.replacingImage(pixels: croppedPixels, mask: croppedMask)
  }

  /// Returns a heatmap of the crop at its position in the image, and 0 elsewhere. Both are height x width.
  package func placingInImage(_ heatmap: [Float]) -> [Float] {
    /// Returns the pixels of the image whose centers are in the box, and where these lie in the crop.
    func taps(count: Int, box: Range<Float>) -> [(pixel: Int, tap: Tap)] {
      (0..<count).filter { box.contains(Float($0) + 0.5) }.map { pixel in
        let fraction = (Float(pixel) + 0.5 - box.lowerBound) / (box.upperBound - box.lowerBound)
        return (pixel, Tap(at: fraction, of: 0..<Float(count), count: count))
      }
    }

    let horizontal = taps(count: width, box: columns)
    var result = [Float](repeating: 0, count: heatmap.count)
    for (y, row) in taps(count: height, box: rows) {
      for (x, column) in horizontal {
        result[y * width + x] = row.mix { sourceRow in
          column.mix { heatmap[sourceRow * width + $0] }
        }
      }
    }
    return result
  }

  /// The two pixels along an axis between whose centers a position lies, and the weight of the second.
  private struct Tap {
    let first: Int
    let second: Int
    let weight: Float

    /// The fraction of the new pixel that lies on the second one.
    let coverage: Float

    /// Creates the tap at a fraction of a range, on an axis of `count` pixels.
    init(at fraction: Float, of range: Range<Float>, count: Int) {
      let center = range.lowerBound + fraction * (range.upperBound - range.lowerBound)
      let position = max(min(center - 0.5, range.upperBound - 1), range.lowerBound)
      first = min(Int(position), count - 1)
      second = min(first + 1, count - 1)
      weight = position - Float(first)
      let zoom = Float(count) / (range.upperBound - range.lowerBound)
      coverage = min(max(0.5 + (weight - 0.5) * zoom, 0), 1)
    }

    var nearest: Int { weight < 0.5 ? first : second }

    func mix(_ value: (Int) -> Float) -> Float {
      let start = value(first)
      return start + weight * (value(second) - start)
    }

    /// Returns the mean over the new pixel's area, which keeps edges sharp, unlike `mix`.
    func cover(_ value: (Int) -> Float) -> Float {
      let start = value(first)
      return coverage == 0 ? start : start + coverage * (value(second) - start)
    }
  }

  /// Returns the taps for the centers of `count` pixels that divide a range evenly.
  private static func taps(count: Int, within range: Range<Float>) -> [Tap] {
    (0..<count).map { Tap(at: (Float($0) + 0.5) / Float(count), of: range, count: count) }
  }
}
