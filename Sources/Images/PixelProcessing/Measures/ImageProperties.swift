import DatasetSources
import Foundation
import Images

/// Properties that do not depend on what an image shows: properties of its file, and properties that most of its parts
/// share.
package enum ImageProperty: String, CaseIterable {
  case size = "image size"
  case format = "file format"
  case compression, device, date, borders, sharpness, brightness, contrast, color
  case borderColor = "border color"

  /// Whether objects of different classes can differ in the property.
  package var canBelongToObject: Bool { [.brightness, .contrast, .color].contains(self) }
}

/// Numbers that describe the properties of an image, in units of a difference that can just be noticed.
struct ImageProperties {
  private(set) var values: [ImageProperty: [Double]] = [:]

  /// The border is this fraction of each side.
  private static let borderDivisor = 16

  /// An object that covers less than half of the parts hardly changes the median over all of them.
  private static let partsPerSide = 8

  /// - Parameter isRelevant: whether each mask value is relevant; `nil` to include all parts. The influence of others
  ///   is measured anyway.
  init(_ sample: Sample, _ pixels: StoredPixels, isRelevant: [Bool]?) {
    addFile(sample.file)
    let mask = isRelevant.flatMap { isRelevant in pixels.mask(of: sample).map { $0.map { isRelevant[Int($0)] } } }
    // Enlarging an image hides a part of the differences that networks still see.
    let fileSize = sample.file.stack.fullSize
    let isEnlarged = fileSize.rows < pixels.size.rows && fileSize.columns < pixels.size.columns
    addPixels(
      pixels.values(of: sample), mask, pixels.size, channels: pixels.format.channels,
      noise: isEnlarged ? sample.file.noise : [])
  }

  private mutating func addFile(_ file: SourceFile) {
    let size = file.stack.fullSize
    let origin = file.stack.origin
    values[.size] = [size.rows, size.columns].map { log2(Double($0)) / 0.1 }
    values[.device] = [Self.number(origin.device)]
    // Dates such as 20240131 are divided by 100, so that the unit is a month.
    values[.date] = [(Double(origin.date.filter(\.isNumber).prefix(8)) ?? 0) / 100]
    guard !file.format.isEmpty else { return }
    values[.format] = [Self.number("\(file.format) \(file.stack.channels)")]
    let bytesPerPixel = Double(file.byteCount) / Double(size.rows * size.columns)
    values[.compression] = [log2(Double(origin.quantization) + 1) / 0.1, log2(bytesPerPixel) / 0.5]
  }

  private static func number(_ text: String) -> Double {
    text.utf8.reduce(0) { ($0 * 31 + Double($1)).truncatingRemainder(dividingBy: 1_000_003) }
  }

  /// - Parameter noise: the noise of each part in the file; empty to measure it here.
  private mutating func addPixels(
    _ intensities: [Float], _ isRelevant: [Bool]?, _ size: PixelSize, channels: Int, noise fileNoise: [Float]
  ) {
    values[.borders] = Self.borders(Intensities.gray(intensities, channels: channels), size)
    addBorderColor(intensities, size, channels: channels)
    let parts = Self.relevantParts(isRelevant, size)
    let appearances = parts.map { Self.appearance(ofPart: $0, intensities, size, channels: channels) }

    func median(_ values: [Double]) -> Double {
      values.isEmpty ? 0 : values.sorted()[(values.count - 1) / 2]
    }

    let contrasts = appearances.map { $0.contrasts.reduce(0, +) / Double(channels) }
    // Plain parts have no sharpness.
    let sharpness = appearances.filter { $0.finestContrast + $0.fineContrast > 0.4 }.map(\.sharpness)
    let noise = fileNoise.isEmpty ? appearances.map(\.finestContrast) : parts.map { Double(fileNoise[$0]) }
    values[.brightness] = [median(appearances.map(\.brightness)) / 4]
    values[.contrast] = [median(contrasts) / 3]
    values[.sharpness] = [median(sharpness) / 0.15, log2(median(noise) + 0.125) / 0.12]
    guard channels == 3 else { return }
    // Red and blue are measured relative to green.
    values[.color] = [0, 2].map { channel in median(appearances.map { $0.color[channel] - $0.color[1] }) / 3 }
  }

  /// Adds the 10th, 50th and 90th percentile of each channel in the border, so that a color counts even if the object
  /// covers most of the border.
  private mutating func addBorderColor(_ intensities: [Float], _ size: PixelSize, channels: Int) {
    let height = max(size.rows / Self.borderDivisor, 1)
    let width = max(size.columns / Self.borderDivisor, 1)
    let border = (0..<size.rows * size.columns).filter { pixel in
      let (row, column) = pixel.quotientAndRemainder(dividingBy: size.columns)
      return row < height || row >= size.rows - height || column < width || column >= size.columns - width
    }
    // A thousand pixels give the percentiles well enough.
    let sample = border.evenlySpacedSample(of: 1000)
    let percentiles = (0..<channels).map { channel in
      let sorted = sample.map { intensities[$0 * channels + channel] }.sorted()
      return [1, 5, 9].map { Double(sorted[$0 * (sorted.count - 1) / 10]) }
    }
    values[.borderColor] = percentiles.joined().map { $0 / Double(12 * channels) }
  }

  /// Returns the parts that are at least half relevant. If objects are too small for that, returns the parts with the
  /// largest relevant fraction.
  /// - Parameter isRelevant: whether each pixel is relevant; `nil` if all are.
  private static func relevantParts(_ isRelevant: [Bool]?, _ size: PixelSize) -> [Int] {
    let parts = Array(0..<partsPerSide * partsPerSide)
    guard let isRelevant else { return parts }
    let fractions = parts.map { index in
      let (rows, columns) = part(index, of: size)
      let count = rows.reduce(0) { count, row in count + columns.count { isRelevant[row * size.columns + $0] } }
      return Double(count) / Double(max(rows.count * columns.count, 1))
    }
    let minFraction = min(0.5, fractions.max() ?? 0)
    return parts.filter { fractions[$0] >= minFraction }
  }

  /// - Parameter intensities: `size.rows` x `size.columns` x `channels`, from 0 to 255.
  private static func appearance(
    ofPart index: Int, _ intensities: [Float], _ size: PixelSize, channels: Int
  ) -> Appearance {
    let (rows, columns) = part(index, of: size)
    let pixels = intensities.cropped(rows: rows, columns: columns, width: size.columns, channels: channels)
    return ImageDetails(pixels, width: columns.count, channels: channels).appearance
  }

  /// `Appearance.finestContrast` of each part.
  /// - Parameter gray: `size.rows` x `size.columns`, from 0 to 255.
  static func noise(_ gray: [Float], _ size: PixelSize) -> [Float] {
    (0..<partsPerSide * partsPerSide).map { index in
      let (rows, columns) = part(index, of: size)
      let pixels = gray.cropped(rows: rows, columns: columns, width: size.columns)
      return ImageDetails.finestContrast(ofGray: pixels, width: columns.count)
    }
  }

  /// The rows and columns of a part, counted row by row. Parts of tiny images overlap, so that none is empty.
  private static func part(_ index: Int, of size: PixelSize) -> (rows: Range<Int>, columns: Range<Int>) {
    func range(_ position: Int, _ count: Int) -> Range<Int> {
      let start = position * count / partsPerSide
      return start..<max((position + 1) * count / partsPerSide, start + 1)
    }

    return (range(index / partsPerSide, size.rows), range(index % partsPerSide, size.columns))
  }

  /// The fraction of the image that plain rows and columns take on each side, in units of 2 %.
  private static func borders(_ gray: [Float], _ size: PixelSize) -> [Double] {
    func isPlain(_ start: Int, _ step: Int, _ count: Int) -> Bool {
      (1..<count).allSatisfy { abs(gray[start + $0 * step] - gray[start]) <= 4 }
    }

    let rows = (0..<size.rows).map { isPlain($0 * size.columns, 1, size.columns) }
    let columns = (0..<size.columns).map { isPlain($0, size.columns, size.rows) }

    func width(_ lines: some Collection<Bool>) -> Double {
      Double(lines.prefix { $0 }.count) / Double(lines.count) / 0.02
    }

    return [width(rows), width(rows.reversed()), width(columns), width(columns.reversed())]
  }
}
