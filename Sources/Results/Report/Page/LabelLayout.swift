/// Places the labels of a scatter plot, so that they cover neither each other nor a point.
struct LabelLayout {
  private struct Box {
    let x: ClosedRange<Double>
    let y: ClosedRange<Double>

    func overlaps(_ other: Box) -> Bool {
      x.overlaps(other.x) && y.overlaps(other.y)
    }
  }

  private static let lineHeight = 14.0
  private static let markRadius = 5.0
  private static let maxWidth = 260.0

  private let plot: Plot
  private var taken: [Box]

  init(in plot: Plot, avoiding points: [(x: Double, y: Double)]) {
    self.plot = plot
    let radius = Self.markRadius
    taken = points.map { Box(x: $0.x - radius...$0.x + radius, y: $0.y - radius...$0.y + radius) }
  }

  /// Returns a label at the nearest free position, with a line to its point; nothing if there is no room.
  mutating func place(_ label: String, among all: [String], near point: (x: Double, y: Double)) -> Markup {
    let text = Plot.truncated(label, among: all, toWidth: Self.maxWidth, size: 12)
    let width = Plot.textWidth(text, size: 12)
    for distance in stride(from: Self.lineHeight, to: plot.height, by: Self.lineHeight / 2) {
      for (right, down) in [(1.0, -1.0), (-1, -1), (1, 1), (-1, 1)] {
        let x = point.x + right * (2 * Self.markRadius + distance / 3)
        let y = point.y + down * distance
        let box = Box(
          x: right > 0 ? x...x + width : x - width...x, y: y - Self.lineHeight / 2...y + Self.lineHeight / 2)
        guard isInPlot(box), !taken.contains(where: box.overlaps) else { continue }
        taken.append(box)
        return group {
          Plot.line(from: point, to: (x - 2 * right, y), style: "axis")
          Plot.text(text, x: x, y: y + 4, anchor: right > 0 ? "start" : "end", style: "label")
        }
      }
    }
    return .empty
  }

  private func isInPlot(_ box: Box) -> Bool {
    box.x.lowerBound >= plot.left && box.x.upperBound <= plot.width && box.y.lowerBound >= plot.top
      && box.y.upperBound <= plot.yRange.start
  }
}
