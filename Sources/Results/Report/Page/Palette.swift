import Images

/// Colors of the report in light or dark mode. Contrast with the background is at least 4.5 for text and 3 for markers
/// (Web Content Accessibility Guidelines 2.2).
package struct Palette: Sendable {
  package let background: RGB
  package let text: RGB
  package let secondaryText: RGB
  package let border: RGB
  package let surface: RGB
  package let link: RGB

  /// Backgrounds of warnings and of highlighted cells.
  package let warning: RGB

  package let highlight: RGB

  /// Colors of the arms, in the study's order, based on the colorblind-safe palette of Okabe and Ito (2008).
  package let arms: [RGB]

  package static let light = Palette(
    background: RGB(0xFF, 0xFF, 0xFF), text: RGB(0x1B, 0x1F, 0x24), secondaryText: RGB(0x57, 0x60, 0x6A),
    border: RGB(0xD0, 0xD7, 0xDE), surface: RGB(0xF3, 0xF5, 0xF7), link: RGB(0x0B, 0x62, 0xA4),
    warning: RGB(0xFD, 0xF3, 0xDF), highlight: RGB(0xFF, 0xEE, 0xC2),
    arms: [
      RGB(0x00, 0x72, 0xB2), RGB(0xD0, 0x55, 0x00), RGB(0x00, 0x8A, 0x65), RGB(0xB3, 0x4C, 0x8A),
      RGB(0x8F, 0x66, 0x00), RGB(0x5B, 0x4E, 0xC4), RGB(0x17, 0x83, 0x98), RGB(0x6B, 0x72, 0x80),
      RGB(0xA6, 0x19, 0x2E), RGB(0x3D, 0x6B, 0x1F),
    ])

  package static let dark = Palette(
    background: RGB(0x11, 0x16, 0x1C), text: RGB(0xE8, 0xEC, 0xF0), secondaryText: RGB(0xA3, 0xAD, 0xB8),
    border: RGB(0x3A, 0x43, 0x4D), surface: RGB(0x1B, 0x22, 0x2A), link: RGB(0x74, 0xB8, 0xF0),
    warning: RGB(0x33, 0x29, 0x12), highlight: RGB(0x4A, 0x3A, 0x10),
    arms: [
      RGB(0x56, 0xB4, 0xE9), RGB(0xFF, 0x8C, 0x42), RGB(0x2C, 0xC7, 0x9B), RGB(0xE7, 0x9B, 0xC6),
      RGB(0xE6, 0xB4, 0x22), RGB(0xA9, 0x9B, 0xFF), RGB(0x5F, 0xD3, 0xE6), RGB(0xA8, 0xB0, 0xBA),
      RGB(0xFF, 0x6B, 0x7A), RGB(0x9C, 0xCB, 0x6B),
    ])
}

/// An arm's color and marker shape in all figures; the shape distinguishes arms in black-and-white print. The style
/// sheet defines the colors by classes `a0`, `a1`, ..., each combined with `fill` or `stroke`.
struct ArmStyle: Sendable {
  let colorIndex: Int

  /// The corners of the marker; empty for a circle.
  private let corners: [(Double, Double)]

  /// The corners of each shape, relative to its center, and scaled so that all shapes look equally large.
  private static let shapes: [[(Double, Double)]] = [
    [],  // circle
    [(0, -1.2), (1.1, 0.85), (-1.1, 0.85)],  // triangle
    [(-0.9, -0.9), (0.9, -0.9), (0.9, 0.9), (-0.9, 0.9)],  // square
    [(0, -1.25), (1.25, 0), (0, 1.25), (-1.25, 0)],  // diamond
    [(0, 1.2), (1.1, -0.85), (-1.1, -0.85)],  // inverted triangle
    [(0, -1.1), (1.05, -0.34), (0.65, 0.9), (-0.65, 0.9), (-1.05, -0.34)],  // pentagon
  ]

  init(index: Int) {
    colorIndex = index % Palette.light.arms.count
    // A repeated color gets a different shape.
    corners = Self.shapes[(index + index / Palette.light.arms.count) % Self.shapes.count]
  }

  var stroke: String { "a\(colorIndex) stroke" }

  func mark(x: Double, y: Double, radius: Double = 3.2, filled: Bool = true, title: String) -> Markup {
    let style = filled ? "mark a\(colorIndex) fill stroke" : "mark hollow a\(colorIndex) stroke"
    if corners.isEmpty { return svgShape("circle", ["cx": x, "cy": y, "r": radius], ["class": style], title: title) }
    let points = corners.map { "\(NumberText.short(x + $0.0 * radius)),\(NumberText.short(y + $0.1 * radius))" }
    return svgShape("polygon", [:], ["points": points.joined(separator: " "), "class": style], title: title)
  }

  func path(_ points: [(Double, Double)], style: String, title: String) -> Markup {
    Plot.path(points, style: "\(style) \(stroke)", title: title)
  }

  /// A cross, for a trial without a value.
  func cross(x: Double, y: Double, title: String) -> Markup {
    let path = "M\(NumberText.short(x - 3)) \(NumberText.short(y - 3))l6 6m0 -6l-6 6"
    return svgShape("path", [:], ["d": path, "class": "cross \(stroke)"], title: title)
  }
}
