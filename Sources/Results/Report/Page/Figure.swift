import Conclusions

struct Figure {
  /// The base name of the figure's files, which is unique in the report.
  let name: String

  let title: String
  let caption: RichText
  var legend: [ArmAnalysis] = []
  let panels: [Panel]

  /// The number of panels that belong in one row, whatever the width of the page; `nil` if they may wrap anywhere.
  var rowLength: Int?

  let data: DataTable

  private static let gap = 14.0
  private static let maxWidth = 1120.0

  /// A standalone SVG file with the panels side by side and all styles included.
  var svgFile: String {
    let legend = self.legendMarkup
    var x = 0.0
    var y = legend.height
    var lineHeight = 0.0
    var width = legend.width
    var placed: [Markup] = []
    for (index, panel) in panels.enumerated() {
      if x > 0, rowLength.map(index.isMultiple) ?? (x + panel.width > Self.maxWidth) {
        x = 0
        y = y + lineHeight + Self.gap
        lineHeight = 0
      }
      placed.append(panel.svg([("x", NumberText.short(x)), ("y", NumberText.short(y))]))
      width = max(width, x + panel.width)
      x += panel.width + Self.gap
      lineHeight = max(lineHeight, panel.height)
    }
    let widthText = NumberText.short(width)
    let heightText = NumberText.short(y + lineHeight)
    let attributes: Attributes = [
      "xmlns": "http://www.w3.org/2000/svg", "viewBox": "0 0 \(widthText) \(heightText)", "width": widthText,
      "height": heightText, "role": "img", "class": "plot",
    ]
    let drawing = element("svg", attributes) {
      element("title") { title }
      element("desc") { caption.plain }
      element("style") { Markup(source: FigureStyle.css(.light)) }
      element("rect", ["width": "100%", "height": "100%", "fill": Palette.light.background.css])
      legend.markup
      placed
    }
    return drawing.source + "\n"
  }

  private var legendMarkup: (markup: Markup, width: Double, height: Double) {
    var x = 8.0
    var y = 14.0
    var width = 0.0
    var keys: [Markup] = []
    for arm in legend {
      let needed = Plot.textWidth(arm.name, size: 12) + 36
      if x > 8, x + needed > Self.maxWidth {
        x = 8
        y += 20
      }
      keys.append(arm.style.mark(x: x + 4, y: y - 4, radius: 4.5, title: arm.name))
      keys.append(Plot.text(arm.name, x: x + 14, y: y, anchor: "start", style: "label"))
      x += needed
      width = max(width, min(x, Self.maxWidth))
    }
    return (group { keys }, width, legend.isEmpty ? 0 : y + 10)
  }
}

extension Figure {
  /// Creates a figure about an experiment, or returns `nil` if `panels` is empty. `name` must be unique within the
  /// experiment.
  init?(
    of experiment: ExperimentAnalysis, _ name: String, title: String, caption: String, legend: [ArmAnalysis] = [],
    panels: [Panel], rowLength: Int? = nil, data: DataTable
  ) {
    guard !panels.isEmpty else { return nil }
    self.init(
      name: "\(experiment.name)-\(name)", title: title, caption: "Experiment \(experiment.name): \(caption)",
      legend: legend, panels: panels, rowLength: rowLength, data: data)
  }

  /// Returns the figure with `words` and a colon prepended to its caption.
  func introduced(by words: String, name: String? = nil) -> Figure {
    Figure(
      name: name ?? self.name, title: title, caption: RichText("\(words): ") + caption, legend: legend, panels: panels,
      rowLength: rowLength, data: data)
  }

  /// Returns the figure with the experiment's name prepended to its name, and with a caption that starts by naming the
  /// experiment and its internal test set.
  func attributed(to experiment: String) -> Figure {
    introduced(by: "Experiment \(experiment), internal test set", name: "\(experiment)-\(name)")
  }
}

extension [Figure?] {
  /// A block for each figure that is not `nil`.
  var blocks: [Block] { compactMap(\.self).map(Block.figure) }
}
