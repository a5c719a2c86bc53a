import DatasetSources
import Images

/// The comparison of the details of two aligned thumbnails, in 7 x 7 parts.
struct DetailMatch {
  private static let side = Thumbnail.side
  private static let partSide = 8

  /// The minimum sum of squared details in a part that counts. Rounding to 8 bits causes less.
  private static let minEnergy: Float = 0.02

  private let first: [Float]
  private let second: [Float]

  /// The upper left corner and the correlation of each part that has details.
  private var parts: [(top: Int, left: Int, correlation: Float)] = []

  /// Fails if too few parts have details.
  init?(_ firstPixels: [Float], _ secondPixels: [Float]) {
    first = Self.details(firstPixels)
    second = Self.details(secondPixels)
    // Near the edge, a cropped image has no counterpart.
    let starts = stride(from: 4, to: Self.side - Self.partSide, by: Self.partSide)
    for top in starts {
      for left in starts {
        let firstPart = Self.part(of: first, top, left)
        let secondPart = Self.part(of: second, top, left)
        let energy = max(firstPart.reduce(0) { $0 + $1 * $1 }, secondPart.reduce(0) { $0 + $1 * $1 })
        if energy > Self.minEnergy { parts.append((top, left, firstPart.correlation(with: secondPart))) }
      }
    }
    if parts.count < 10 { return nil }
  }

  /// The correlation that 60 % of the parts exceed.
  var correlation: Float { parts.map(\.correlation).sorted()[parts.count * 2 / 5] }

  /// Whether the common details belong to these two images alone: either they cover two thirds of the image, or a
  /// quarter of it has a texture that matches in only one position.
  ///
  /// Blurred images of different eyes have no details but the camera's round edge and its shading, which correlate as
  /// well as those of copies. But an edge or a smooth shading still matches after a shift along it.
  var isSpecific: Bool { parts.count { $0.correlation > 0.8 } >= 33 || texturedCount >= 12 }

  /// The same for images that a search has moved onto each other. It finds a good position for any two objects of one
  /// shape, so that their details must match almost exactly, or a third of them in only one position.
  var isSpecificAfterSearch: Bool { correlation >= 0.98 || texturedCount >= 16 }

  /// The number of parts that match in only one position.
  private var texturedCount: Int {
    let shifts: [(down: Int, right: Int)] = [-2, 0, 2].flatMap { down in [-2, 0, 2].map { (down: down, right: $0) } }
      .filter { $0 != (0, 0) }
    return parts.count { top, left, correlation in
      let own = Self.part(of: first, top, left)
      return correlation > CopyTest.minCorrelation
        && shifts.allSatisfy {
          own.correlation(with: Self.part(of: second, top + $0.down, left + $0.right)) < correlation - 0.3
        }
    }
  }

  /// Whether no part differs much more than the best ones, as after compression or resizing. Different plots share
  /// their grid and their axes, which are most of their details, and differ only along the curves.
  var isUniform: Bool {
    if isUniform(first, second) { return true }
    // A smaller copy has lost the finest details, and some of the contrast of the others.
    let size = PixelSize(rows: Self.side, columns: Self.side)
    let coarse = [first, second].map { details in
      let blurred = GrayImage(pixels: details, size: size, aspectRatio: 1).blurred.pixels
      let norm = parts.flatMap { Self.part(of: blurred, $0.top, $0.left) }.reduce(0) { $0 + $1 * $1 }.squareRoot()
      return blurred.map { $0 / max(norm, 1e-9) }
    }
    return isUniform(coarse[0], coarse[1])
  }

  private func isUniform(_ first: [Float], _ second: [Float]) -> Bool {
    let energies = parts.map { top, left, _ in
      zip(Self.part(of: first, top, left), Self.part(of: second, top, left)).reduce(SIMD2<Float>.zero) {
        $0 + SIMD2(($1.0 - $1.1) * ($1.0 - $1.1), $1.0 * $1.0 + $1.1 * $1.1)
      }
    }
    // Faint parts are mostly noise.
    let floor = energies.map(\.y).reduce(0, +) / Float(parts.count) * 0.25
    let errors = energies.map { $0.x / ($0.y + floor) }.sorted()
    return errors[errors.count - 1] < min(0.02 + 8 * errors[errors.count / 4], 0.1)
  }

  private static func part(of details: [Float], _ top: Int, _ left: Int) -> [Float] {
    details.cropped(rows: top..<top + partSide, columns: left..<left + partSide, width: side)
  }

  /// The difference between each pixel and the mean of its neighborhood, 5 x 5 pixels.
  private static func details(_ pixels: [Float]) -> [Float] {
    // The mean of five neighbors along lines whose pixels are `step` apart. Edge pixels are repeated.
    func smoothed(_ pixels: [Float], lineStep: Int, step: Int) -> [Float] {
      var result = pixels
      var padded = [Float](repeating: 0, count: side + 4)
      for line in 0..<side {
        let start = line * lineStep
        for index in padded.indices {
          padded[index] = pixels[start + min(max(index - 2, 0), side - 1) * step]
        }
        for position in 0..<side {
          let firstThree: Float = padded[position] + padded[position + 1] + padded[position + 2]
          result[start + position * step] = (firstThree + padded[position + 3] + padded[position + 4]) / 5
        }
      }
      return result
    }

    let smooth = smoothed(smoothed(pixels, lineStep: side, step: 1), lineStep: 1, step: side)
    return zip(pixels, smooth).map { $0 - $1 }
  }
}

extension [Float] {
  func correlation(with other: [Float]) -> Float {
    let count = Float(count)
    let meanA = reduce(0, +) / count
    let meanB = other.reduce(0, +) / count
    var product: Float = 0
    var squareA: Float = 0
    var squareB: Float = 0
    for (a, b) in zip(self, other) {
      product += (a - meanA) * (b - meanB)
      squareA += (a - meanA) * (a - meanA)
      squareB += (b - meanB) * (b - meanB)
    }
    return product / Swift.max((squareA * squareB).squareRoot(), 1e-9)
  }
}
