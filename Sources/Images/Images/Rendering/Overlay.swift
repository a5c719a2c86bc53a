/// Values that are drawn over an image, one per pixel.
package enum Overlay: Sendable {
  /// A heatmap, which is normalized by its maximum.
  case heatmap([Float])

  /// Values from -1 (blue) to 1 (orange), as they are.
  case evidence([Float])

  /// The color of each pixel, and its opacity, which leaves the image visible.
  var colors: [(color: RGB, opacity: Float)] {
    switch self {
    case .heatmap(let map):
      let maximum = map.lazy.filter(\.isFinite).max() ?? 0
      return map.map { value in
        let heat = maximum > 0 && value.isFinite ? max(value / maximum, 0) : 0
        return (ColorMap.color(heat), min(heat * 1.6, 0.85))
      }
    case .evidence(let map):
      let positive = RGB(255, 110, 0)
      let negative = RGB(0, 120, 255)
      return map.map { ($0 > 0 ? positive : negative, $0.isFinite ? min(abs($0), 0.85) : 0) }
    }
  }

  package var values: [Float] {
    switch self {
    case .heatmap(let values), .evidence(let values): values
    }
  }
}
