/// White characters on black, as cameras and X-ray machines print them on images: a planted shortcut.
package struct Stamp {
  package let height: Int
  package let width: Int

  /// The pixels of the stamp, height x width, each 0 or 255.
  package let pixels: [UInt8]

  /// The shape of each character: 5 rows x 3 columns, one bit per dot, the upper left one first.
  private static let glyphs: [Character: UInt16] = [
    "0": 0b111_101_101_101_111, "1": 0b010_110_010_010_111, "2": 0b111_001_111_100_111, "3": 0b111_001_111_001_111,
    "4": 0b101_101_111_001_001, "5": 0b111_100_111_001_111, "6": 0b111_100_111_101_111, "7": 0b111_001_010_010_010,
    "8": 0b111_101_111_101_111, "9": 0b111_101_111_001_111, ":": 0b000_010_000_010_000, "R": 0b110_101_110_101_101,
  ]

  /// - Parameter dot: the side of a dot and the width of the margin, in pixels.
  package init(_ text: String, dot: Int) {
    let advance = 3 * dot + (dot + 1) / 2
    height = 7 * dot
    width = text.count == 1 ? 5 * dot : text.count * advance + 2 * dot
    var pixels = [UInt8](repeating: 0, count: height * width)
    for (position, character) in text.enumerated() {
      for bit in 0..<15 where Self.glyphs[character, default: 0] >> (14 - bit) & 1 == 1 {
        let corner = dot * (1 + bit / 3) * width + dot * (1 + bit % 3) + advance * position
        for offset in 0..<dot * dot {
          pixels[corner + offset / dot * width + offset % dot] = 255
        }
      }
    }
    self.pixels = pixels
  }

  package func rectangle(top: Int, left: Int) -> PixelRectangle {
    PixelRectangle(rows: top..<top + height, columns: left..<left + width)
  }
}
