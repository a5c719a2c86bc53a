import Foundation
import Randomness

/// A random crop, flip, rotation and shift, applied by looking up the source position of each pixel.
struct GeometricTransform {
  private let height: Int
  private let width: Int
  private let flipsColumns: Bool
  private let flipsRows: Bool
  private let shift: (rows: Double, columns: Double)
  private let cosine: Double
  private let sine: Double

  private let crop: RandomCrop

  /// Whether the pixels beyond the edges mirror the image, instead of being black.
  private var isMirrored = false

  init(_ augmentation: Augmentation, height: Int, width: Int, using generator: inout RandomGenerator) {
    self.height = height
    self.width = width
    // Five numbers are always drawn, so that one setting does not affect the randomness of another.
    let samples = (0..<5).map { _ in generator.uniform() }
    flipsColumns = augmentation.flips.contains(.horizontal) && samples[0] < 0.5
    flipsRows = augmentation.flips.contains(.vertical) && samples[1] < 0.5
    shift = (
      (2 * samples[2] - 1) * augmentation.shift * Double(height),
      (2 * samples[3] - 1) * augmentation.shift * Double(width)
    )
    let angle = (2 * samples[4] - 1) * augmentation.rotation * .pi / 180
    cosine = cos(angle)
    sine = sin(angle)
    crop = RandomCrop(minArea: 1 - augmentation.crop, seed: generator.next())
  }

  /// Creates the zoom about the center, which shrinks the image if `zoom` is below 1.
  init(zoom: Double, height: Int, width: Int, isMirrored: Bool) {
    self.isMirrored = isMirrored
    self.height = height
    self.width = width
    flipsColumns = false
    flipsRows = false
    shift = (0, 0)
    cosine = 1 / zoom
    sine = 0
    crop = RandomCrop(minArea: 1, seed: 0)
  }

  /// The position in the original image of a pixel of the transformed one. The center of the first pixel is (0, 0).
  private func sourcePosition(_ row: Int, _ column: Int) -> (row: Double, column: Double) {
    let centerRow = Double(height - 1) / 2
    let centerColumn = Double(width - 1) / 2
    let y = Double(row) - centerRow - shift.rows
    let x = Double(column) - centerColumn - shift.columns
    let rotatedY = cosine * y - sine * x
    let rotatedX = sine * y + cosine * x
    return (
      centerRow * (1 + crop.rows.offset) + crop.rows.size * (flipsRows ? -rotatedY : rotatedY),
      centerColumn * (1 + crop.columns.offset) + crop.columns.size * (flipsColumns ? -rotatedX : rotatedX)
    )
  }

  /// The number of bits after the point in the positions of `forEachPixel`. Integers are much faster to round.
  private static let fractionBits = 32
  private static let one = 1 << 32

  /// Calls `body` with the index of each pixel of the transformed image, and its `sourcePosition` in fixed point.
  @inline(__always) private func forEachPixel(_ body: (_ index: Int, _ row: Int, _ column: Int) -> Void) {
    func fixedPosition(_ row: Int, _ column: Int) -> (row: Int, column: Int) {
      let position = sourcePosition(row, column)
      return (Int(position.row * Double(Self.one)), Int(position.column * Double(Self.one)))
    }

    for row in 0..<height {
      let first = fixedPosition(row, 0)
      let second = fixedPosition(row, 1)
      let step = (row: second.row - first.row, column: second.column - first.column)
      for column in 0..<width {
        body(row &* width &+ column, first.row &+ column &* step.row, first.column &+ column &* step.column)
      }
    }
  }

  @inline(__always) private func contains(_ row: Int, _ column: Int) -> Bool {
    row >= 0 && row < height && column >= 0 && column < width
  }

  /// Returns the transformed mask by nearest-neighbor interpolation; 0 beyond the edges.
  func transformedMask(_ mask: [UInt8]) -> [UInt8] {
    // Every element is initialized, without the checks that would take most of the time.
    [UInt8](unsafeUninitializedCapacity: height * width) { transformed, count in
      forEachPixel { [transformed] index, row, column in
        let y = (row &+ Self.one / 2) >> Self.fractionBits
        let x = (column &+ Self.one / 2) >> Self.fractionBits
        transformed[index] = contains(y, x) ? mask[y &* width &+ x] : 0
      }
      count = height * width
    }
  }

  /// Returns the transformed pixels by bilinear interpolation.
  /// - Parameter values: height x width x channels, with 1 or 3 channels, from -1 (black) to 1 (white).
  func transformedPixels(_ values: [Float]) -> [Float] {
    let pixelCount = height * width
    precondition([pixelCount, 3 * pixelCount].contains(values.count), "expected an image of \(height) x \(width)")
    // Every element is initialized, and `interpolate` reads only pixels of the image.
    return [Float](unsafeUninitializedCapacity: values.count) { transformed, count in
      values.withUnsafeBufferPointer { [transformed] source in
        if source.count == pixelCount {
          interpolate(read: { SIMD4(repeating: source[$0]) }, write: { transformed[$0] = $1.x })
        } else {
          interpolate { pixel in
            SIMD4(source[3 &* pixel], source[3 &* pixel &+ 1], source[3 &* pixel &+ 2], 0)
          } write: { pixel, color in
            transformed[3 &* pixel] = color.x
            transformed[3 &* pixel &+ 1] = color.y
            transformed[3 &* pixel &+ 2] = color.z
          }
        }
      }
      count = values.count
    }
  }

  /// Writes each pixel of the transformed image, with its channels in one vector.
  @inline(__always) private func interpolate(read: (Int) -> SIMD4<Float>, write: (Int, SIMD4<Float>) -> Void) {
    @inline(__always) func pixel(_ row: Int, _ column: Int) -> SIMD4<Float> {
      if contains(row, column) { return read(row &* width &+ column) }
      func mirrored(_ index: Int, _ count: Int) -> Int { max(min(abs(index), 2 * count - 2 - abs(index)), 0) }
      return isMirrored ? read(mirrored(row, height) * width + mirrored(column, width)) : SIMD4(repeating: -1)
    }

    @inline(__always) func blend(_ first: SIMD4<Float>, _ second: SIMD4<Float>, at position: Int) -> SIMD4<Float> {
      first + (second - first) * (Float(position & (Self.one - 1)) / Float(Self.one))
    }

    forEachPixel { index, row, column in
      let top = row >> Self.fractionBits
      let left = column >> Self.fractionBits
      let upper = blend(pixel(top, left), pixel(top, left &+ 1), at: column)
      let lower = blend(pixel(top &+ 1, left), pixel(top &+ 1, left &+ 1), at: column)
      write(index, blend(upper, lower, at: row))
    }
  }
}

extension ImageFormat {
  /// The factors by which images are zoomed in and out, to train against their framing.
  package static let zooms = [8.0 / 7, 7.0 / 8]

  /// Returns the pixels of an image, enlarged about its center. Beyond its edges, it is black or mirrored.
  package func zoom(_ pixels: [Float], by zoom: Double, isMirrored: Bool = false) -> [Float] {
    GeometricTransform(zoom: zoom, height: height, width: width, isMirrored: isMirrored).transformedPixels(pixels)
  }
}
