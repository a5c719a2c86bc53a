/// A white letter R on black, as X-ray machines print it on images: a planted shortcut.
package struct Stamp {
  package let height: Int
  package let width: Int

  /// The pixels of the stamp, height x width, each 0 or 255.
  package private(set) var pixels: [UInt8]

  /// The shape of the letter: 5 rows x 3 columns, one bit per dot, the upper left one first.
  private static let glyph: UInt16 = 0b110_101_110_101_101

  /// - Parameter dot: the side of a dot and the width of the margin, in pixels.
  package init(dot: Int) {
    height = 7 * dot
    width = 5 * dot
    pixels = [UInt8](repeating: 0, count: height * width)
    for bit in 0..<15 where Self.glyph >> (14 - bit) & 1 == 1 {
      let corner = dot * (1 + bit / 3) * width + dot * (1 + bit % 3)
      for offset in 0..<dot * dot {
        pixels[corner + offset / dot * width + offset % dot] = 255
      }
    }
  }

  package func rectangle(top: Int, left: Int) -> PixelRectangle {
    PixelRectangle(rows: top..<top + height, columns: left..<left + width)
  }
}
