import Foundation

/// Renders images and heatmaps, as data URIs that need no other file.
package enum ImageRenderer {
  /// Pages show larger images reduced, which hides the artifacts of JPEG. As PNG, a photograph has five times the size.
  private static let maxLosslessWidth = 168

  package static func imageDataURI(_ pixels: [UInt8], _ format: ImageFormat) throws -> String {
    try dataURI(pixels, format, as: format.channels == 1 ? .gray : .rgb)
  }

  package static func overlayDataURI(_ heatmap: [Float], on pixels: [UInt8], _ format: ImageFormat) throws -> String {
    try dataURI(samples(of: heatmap, on: pixels, format), format, as: .rgb)
  }

  /// Returns an image with a heatmap, which is normalized by its maximum, as a PNG file.
  /// - Parameters:
  ///   - scale: the side of the square that each pixel becomes.
  ///   - outline: the indices of pixels that become white.
  package static func png(
    of heatmap: [Float], on pixels: [UInt8], _ format: ImageFormat, scale: Int = 1, outline: [Int] = []
  ) throws -> Data {
    let samples = try samples(of: heatmap, on: pixels, format, scale: scale, outline: outline)
    return try PNGWriter.encode(samples, width: format.width * scale, height: format.height * scale, as: .rgb)
  }

  /// Returns for each pixel the largest difference between some images, in any channel.
  package static func ranges(of images: [[UInt8]], channels: Int) -> [Float] {
    var ranges = [Float](repeating: 0, count: images[0].count / channels)
    for index in images[0].indices {
      let values = images.lazy.map { Float($0[index]) }
      ranges[index / channels] = max(ranges[index / channels], (values.max() ?? 0) - (values.min() ?? 0))
    }
    return ranges
  }

  private static func samples(
    of heatmap: [Float], on pixels: [UInt8], _ format: ImageFormat, scale: Int = 1, outline: [Int] = []
  ) throws -> [UInt8] {
    guard heatmap.count == format.pixelsPerImage else {
      throw ImageFileError(
        file: "png", reason: "expected a heatmap of \(format.pixelsPerImage) values, found \(heatmap.count)")
    }
    var colors = blended(heatmap, on: pixels, channels: format.channels)
    for index in outline {
      colors[index] = RGB(255, 255, 255)
    }
    let height = format.height * scale
    let width = format.width * scale
    var samples = [UInt8](repeating: 0, count: height * width * 3)
    for row in 0..<height {
      let firstColor = row / scale * format.width
      for column in 0..<width {
        let color = colors[firstColor + column / scale]
        let start = (row * width + column) * 3
        samples[start] = color.red
        samples[start + 1] = color.green
        samples[start + 2] = color.blue
      }
    }
    return samples
  }

  /// Returns the color of each pixel with the heatmap blended in, which leaves the image visible.
  private static func blended(_ heatmap: [Float], on pixels: [UInt8], channels: Int) -> [RGB] {
    let maximum = heatmap.lazy.filter(\.isFinite).max() ?? 0
    return heatmap.enumerated().map { index, value in
      let heat = maximum > 0 && value.isFinite ? max(value / maximum, 0) : 0

      func level(_ level: UInt8, channel: Int) -> UInt8 {
        ColorMap.blend(pixels[index * channels + min(channel, channels - 1)], level, min(heat * 1.6, 0.85))
      }

      let color = ColorMap.color(heat)
      return RGB(level(color.red, channel: 0), level(color.green, channel: 1), level(color.blue, channel: 2))
    }
  }

  private static func dataURI(_ samples: [UInt8], _ format: ImageFormat, as type: PNGWriter.ColorType) throws -> String
  {
    if format.width > maxLosslessWidth,
      let jpeg = JPEG.encode(samples, width: format.width, height: format.height, channels: type.channels)
    {
      return "data:image/jpeg;base64," + jpeg.base64EncodedString()
    }
    let png = try PNGWriter.encode(samples, width: format.width, height: format.height, as: type)
    return "data:image/png;base64," + png.base64EncodedString()
  }
}

package enum MaskOutline {
  /// The outline of the region `inside` along pixel edges, as an SVG path in pixel units; empty if no pixel is inside.
  package static func path(_ mask: [UInt8], _ format: ImageFormat) -> String {
    let height = format.height
    let width = format.width
    let isMember = format.membership(of: .inside)

    func isInside(_ row: Int, _ column: Int) -> Bool {
      guard (0..<height).contains(row), (0..<width).contains(column) else { return false }
      return isMember[Int(mask[row * width + column])]
    }

    var path = ""
    for row in 0...height {
      for run in (0..<width).indices(where: { isInside(row - 1, $0) != isInside(row, $0) }).ranges {
        path += "M\(run.lowerBound) \(row)h\(run.count)"
      }
    }
    for column in 0...width {
      for run in (0..<height).indices(where: { isInside($0, column - 1) != isInside($0, column) }).ranges {
        path += "M\(column) \(run.lowerBound)v\(run.count)"
      }
    }
    return path
  }
}

package struct RGB: Sendable, Equatable {
  package var red: UInt8
  package var green: UInt8
  package var blue: UInt8

  package init(_ red: UInt8, _ green: UInt8, _ blue: UInt8) {
    self.red = red
    self.green = green
    self.blue = blue
  }

  package var css: String {
    "#" + [red, green, blue].map { ($0 < 16 ? "0" : "") + String($0, radix: 16, uppercase: true) }.joined()
  }
}

/// A perceptually uniform color map from black through violet and orange to light yellow: nine colors of matplotlib's
/// "inferno" (S. van der Walt and N. Smith). It is readable with color blindness and in grayscale print.
package enum ColorMap {
  private static let stops = [
    RGB(0x00, 0x00, 0x04), RGB(0x1F, 0x0C, 0x48), RGB(0x55, 0x0F, 0x6D), RGB(0x88, 0x22, 0x6A), RGB(0xBC, 0x37, 0x54),
    RGB(0xE3, 0x59, 0x33), RGB(0xF9, 0x8E, 0x09), RGB(0xF9, 0xC9, 0x32), RGB(0xFC, 0xFF, 0xA4),
  ]

  /// - Parameter value: 0 (cold) to 1 (hot). Values outside are clamped, NaN counts as 0.
  package static func color(_ value: Float) -> RGB {
    let clamped = value > 0 ? min(value, 1) : 0
    let position = clamped * Float(stops.count - 1)
    let lower = min(Int(position), stops.count - 2)
    let fraction = position - Float(lower)
    let start = stops[lower]
    let end = stops[lower + 1]
    return RGB(
      blend(start.red, end.red, fraction), blend(start.green, end.green, fraction),
      blend(start.blue, end.blue, fraction))
  }

  package static func blend(_ start: UInt8, _ end: UInt8, _ fraction: Float) -> UInt8 {
    let difference = Float(end) - Float(start)
    return UInt8((Float(start) + difference * fraction).rounded())
  }
}
