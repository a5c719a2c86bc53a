import Conclusions
import Documents
import Foundation
import Statistics

/// Chart layout: size, margins and axes. All lengths are in pixels.
struct Plot {
  /// Width of a panel; three fit on a laptop's screen, one on a phone's.
  static let defaultWidth = 352.0

  var width = Plot.defaultWidth
  var height: Double

  /// Margins between the edges of the panel and the plotted area.
  var left = 58.0

  var right = 20.0

  /// Leaves room for the panel's title and the y-axis title below it.
  var top = 48.0

  var bottom = 42.0

  /// The horizontal positions of the left and the right end of the x-axis, in pixels.
  var xRange: (start: Double, end: Double) { (left, width - right) }

  /// Ends of the y-axis, from bottom to top.
  var yRange: (start: Double, end: Double) { (height - bottom, top) }

  func xRange(margin: Double) -> (start: Double, end: Double) {
    (left + margin, width - right - margin)
  }

  /// Returns a panel with a title and content. `description` is the text alternative for screen readers, which also get
  /// the full title if the visible title is truncated.
  func panel(title: String, description: String, @MarkupBuilder content: () -> Markup) -> Panel {
    let drawing = group {
      Plot.text(title, width: width - 8, size: 13.5, x: 4, y: 16, anchor: "start", style: "panel-title")
      content()
    }
    return Panel(title: title, description: description, width: width, height: height, content: drawing)
  }

  /// Horizontal grid lines with labels, and the title above the axis so that it needn't be rotated.
  func yAxis(_ scale: Scale, title: String) -> Markup {
    group {
      for tick in scale.ticks {
        let y = scale.position(tick.value)
        Plot.line(from: (left, y), to: (width - right, y), style: "grid")
        Plot.text(tick.label, x: left - 6, y: y + 3.8, anchor: "end")
      }
      Plot.text(title, width: width - 8, x: 4, y: 33, anchor: "start", style: "axis-title")
    }
  }

  func xAxis(_ scale: Scale, title: String) -> Markup {
    let y = height - bottom
    return group {
      Plot.line(from: (left, y), to: (width - right, y), style: "axis")
      for tick in visibleTicks(scale) {
        let x = scale.position(tick.value)
        Plot.line(from: (x, y), to: (x, y + 4), style: "axis")
        Plot.text(tick.label, x: x, y: y + 16, anchor: "middle")
      }
      Plot.text(
        title, width: width - left, x: (left + width - right) / 2, y: y + 34, anchor: "middle", style: "axis-title")
    }
  }

  func verticalGrid(_ scale: Scale) -> [Markup] {
    scale.ticks.map { tick in
      let x = scale.position(tick.value)
      return Plot.line(from: (x, top), to: (x, height - bottom), style: "grid")
    }
  }

  /// Every n-th tick, with the smallest n for which the labels neither overlap nor extend beyond the panel.
  private func visibleTicks(_ scale: Scale) -> [Scale.Tick] {
    let ticks = scale.ticks
    for step in 1...max(ticks.count, 1) {
      let shown = ticks.enumerated().filter { $0.offset % step == 0 }.map(\.element)
      let labels = shown.map { tick in
        (middle: scale.position(tick.value), half: Plot.textWidth(tick.label, size: 12) / 2)
      }
      let fits = zip(labels, labels.dropFirst()).allSatisfy { $0.middle + $0.half + 4 <= $1.middle - $1.half }
      if fits { return zip(shown, labels).filter { _, label in label.middle + label.half <= width }.map(\.0) }
    }
    return []
  }

  static func line(from: (Double, Double), to: (Double, Double), style: String) -> Markup {
    svgShape("line", ["x1": from.0, "y1": from.1, "x2": to.0, "y2": to.1], ["class": style])
  }

  /// Returns a line through some points; empty for fewer than two points.
  static func path(_ points: [(Double, Double)], style: String, title: String? = nil) -> Markup {
    guard points.count > 1 else { return .empty }
    let text = points.map { "\(NumberText.short($0.0)) \(NumberText.short($0.1))" }.joined(separator: "L")
    return svgShape("path", [:], ["d": "M\(text)", "class": style], title: title)
  }

  /// Returns a dashed horizontal line across the plot.
  func horizontalLine(_ y: Double) -> Markup {
    Plot.line(from: (xRange.start, y), to: (xRange.end, y), style: "threshold")
  }

  static func interval(_ interval: ConfidenceInterval?, y: Double, _ scale: Scale, _ style: ArmStyle) -> Markup {
    guard let interval else { return .empty }
    let start = scale.position(interval.lower)
    let end = scale.position(interval.upper)
    return line(from: (start, y), to: (end, y), style: "interval \(style.stroke)")
  }

  static func text(
    _ text: String, width: Double = .infinity, size: Double = 12, x: Double, y: Double, anchor: String,
    style: String = "tick"
  ) -> Markup {
    element("text", ["x": NumberText.short(x), "y": NumberText.short(y), "text-anchor": anchor, "class": style]) {
      truncated(text, toWidth: width, size: size)
    }
  }

  /// Returns the label of a row: the arm's marker and name.
  func rowLabel(_ arm: ArmAnalysis, among arms: [ArmAnalysis], y: Double, note: String? = nil) -> Markup {
    let middle = note == nil ? y : y - 6
    return group {
      arm.style.mark(x: 9, y: middle, radius: 4, title: arm.name)
      element("text", ["x": "18", "y": NumberText.short(middle + 4), "class": "row-label"]) {
        Plot.truncated(arm.name, among: arms.map(\.name), toWidth: left - 24, size: 12)
        element("title") { "\(arm.name) (\(arm.legend.title))" }
      }
      if let note {
        element("text", ["x": "18", "y": NumberText.short(y + 10), "class": "small tick"]) {
          Plot.truncated(note, toWidth: left - 24, size: 10.5)
        }
      }
    }
  }

  static func labelMargin(_ arms: [ArmAnalysis], maxWidth: Double = 136) -> Double {
    min(max(arms.map { textWidth($0.name, size: 12) }.max() ?? 0, 30) + 30, maxWidth)
  }

  /// Upper estimate of a text's width in pixels, in browsers' default fonts.
  static func textWidth(_ text: String, size: Double) -> Double {
    Double(text.count) * size * 0.6
  }

  /// Shortens one of several labels so that it still differs from the others. It ends with the part in which it differs
  /// from the most similar one or, if that is not enough, with its number.
  static func truncated(_ text: String, among all: [String], toWidth width: Double, size: Double) -> String {
    let short = truncated(text, toWidth: width, size: size)
    let rivals = all.uniqued().filter { truncated($0, toWidth: width, size: size) == short }
    guard rivals.count > 1, let index = rivals.firstIndex(of: text) else { return short }
    let start = short.prefix(short.count / 2).trimmingCharacters(in: ["…"])
    let ends = rivals.map { own in
      let sharedCount = rivals.filter { $0 != own }.map { own.commonPrefix(with: $0).count }.max() ?? 0
      return own.prefix(sharedCount + 3).suffix(max(1, short.count - start.count - 1))
    }
    return "\(start)…\(Set(ends).count == ends.count ? ends[index] : " #\(index + 1)")"
  }

  static func truncated(_ text: String, toWidth width: Double, size: Double) -> String {
    let length = Int(min(width / (size * 0.6), 1e6))
    guard text.count > length else { return text }
    return text.abbreviatedName(toLength: length) ?? text.prefix(max(1, length - 1)) + "…"
  }
}
