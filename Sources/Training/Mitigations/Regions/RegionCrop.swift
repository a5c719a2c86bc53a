import Images

/// The part of an image that a second pass sees: the predicted region, enlarged to the size of the image, on gray.
package struct RegionCrop: Sendable {
  private let width: Int
  private let height: Int

  /// Whether each pixel of the image is kept.
  private let isKept: [Bool]

  /// The bounding box of the kept pixels.
  package let rows: Range<Int>
  package let columns: Range<Int>

  /// Around the region, as a fraction of the image's longer side. The edge of a lesion says much about it.
  private static let margin = 0.022

  /// Smaller parts of the region, relative to the largest one, are probably errors. Two lungs are both kept.
  private static let minPartMass: Float = 0.4

  /// Creates the crop around the most probable region, even if it is improbable.
  package init(_ map: RegionMap) {
    let probabilities = map.probabilities
    let width = map.width
    let height = probabilities.count / width
    let parts = Self.parts(of: probabilities, width: width)
    let maxMass = parts.map(\.mass).max() ?? 0
    var region = [SIMD4<Float>](repeating: .zero, count: probabilities.count)
    for part in parts where part.mass >= Self.minPartMass * maxMass {
      for pixel in part.pixels {
        region[pixel] = .one
      }
    }
    let radius = Int((Self.margin * Double(max(width, height))).rounded())
    // Half of what a single pixel adds to a mean, since the running sums of `boxMean` have rounding errors.
    let minMean = 0.5 / Float((2 * radius + 1) * (2 * radius + 1))
    let isKept = boxMean(region, rows: height, columns: width, radius: radius).map { $0.x > minMean }
    let kept = isKept.indices.filter { isKept[$0] }
    let keptColumns = kept.map { $0 % width }
    self.width = width
    self.height = height
    self.isKept = isKept
    rows = (kept.first ?? 0) / width..<(kept.last ?? 0) / width + 1
    columns = (keptColumns.min() ?? 0)..<(keptColumns.max() ?? 0) + 1
  }

  /// Returns the connected parts of the pixels with at least half of the highest probability, and the sum of the
  /// probabilities in each.
  private static func parts(of probabilities: [Float], width: Int) -> [(pixels: [Int], mass: Float)] {
    let threshold = (probabilities.max() ?? 0) / 2
    var isUnvisited = probabilities.map { $0 >= threshold }
    var parts: [(pixels: [Int], mass: Float)] = []
    for start in probabilities.indices where isUnvisited[start] {
      var pixels: [Int] = []

      func visit(_ pixel: Int) {
        guard probabilities.indices.contains(pixel), isUnvisited[pixel] else { return }
        isUnvisited[pixel] = false
        pixels.append(pixel)
      }

      visit(start)
      var next = 0
      while next < pixels.count {
        let pixel = pixels[next]
        next += 1
        visit(pixel - width)
        visit(pixel + width)
        if pixel % width > 0 { visit(pixel - 1) }
        if pixel % width < width - 1 { visit(pixel + 1) }
      }
      parts.append((pixels, pixels.reduce(0) { $0 + probabilities[$1] }))
    }
    return parts
  }

  /// Returns the crop of the only image of a dataset, and of its mask.
  package func apply(to image: ImageDataset) -> ImageDataset {
    let pixels = image.pixels(of: 0, channels: image.format.channels)
    let mask = image.mask(of: 0)
    let sourceColumns = Self.taps(count: width, within: columns).map(\.nearest)
    let croppedMask = Self.taps(count: height, within: rows).flatMap { row in
      sourceColumns.map { mask[row.nearest * width + $0] }
    }
    return image.replacingImage(pixels: apply(to: pixels[...]), mask: croppedMask)
  }

  /// - Parameter pixels: height x width x channels.
  private func apply(to pixels: ArraySlice<Float>) -> [Float] {
    let channels = pixels.count / isKept.count
    let horizontal = Self.taps(count: width, within: columns)
    var result = [Float](repeating: 0, count: pixels.count)
    for (y, row) in Self.taps(count: height, within: rows).enumerated() {
      for (x, column) in horizontal.enumerated() where isKept[row.nearest * width + column.nearest] {
        for channel in 0..<channels {
          result[(y * width + x) * channels + channel] = row.mix { sourceRow in
            column.mix { pixels[pixels.startIndex + (sourceRow * width + $0) * channels + channel] }
          }
        }
      }
    }
    return result
  }

  /// Returns a heatmap of the crop at its place in the image, and 0 elsewhere. Both are height x width.
  package func placingInImage(_ heatmap: [Float]) -> [Float] {
    let horizontal = Self.taps(count: columns.count, within: 0..<width)
    var result = [Float](repeating: 0, count: heatmap.count)
    for (y, row) in zip(rows, Self.taps(count: rows.count, within: 0..<height)) {
      for (x, column) in zip(columns, horizontal) {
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

    var nearest: Int { weight < 0.5 ? first : second }

    func mix(_ value: (Int) -> Float) -> Float {
      (1 - weight) * value(first) + weight * value(second)
    }
  }

  /// Returns the taps for the centers of `count` pixels that divide a range of pixels evenly.
  private static func taps(count: Int, within range: Range<Int>) -> [Tap] {
    let scale = Float(range.count) / Float(count)
    return (0..<count).map { pixel in
      let position = min(max((Float(pixel) + 0.5) * scale - 0.5, 0), Float(range.count - 1))
      let first = range.lowerBound + Int(position)
      return Tap(first: first, second: min(first + 1, range.upperBound - 1), weight: position - position.rounded(.down))
    }
  }
}

/// The step that replaces each image by the `RegionCrop` around the region that a locator finds.
struct CropStep: ImageStep {
  static let name = "crop"

  private let locator: RegionLocator
  let identity: String

  init(_ locator: RegionLocator) {
    self.locator = locator
    identity = "\(Self.name) \(locator.digest)"
  }

  var networks: [FittedNetwork] { locator.networks }

  func apply(to batch: ImageBatch) throws -> [ChangedImage] {
    try zip(batch.images(), locator.maps(in: batch)).map { image, map in
      // The test of a frozen network needs the crops only for heatmaps.
      lazy var crop = RegionCrop(map)
      return ChangedImage(image: { crop.apply(to: image) }, placingHeatmap: { crop.placingInImage($0) }, region: map)
    }
  }
}
