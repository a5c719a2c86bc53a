import Conclusions
import Images
import PixelProcessing
import Statistics
import Studies

/// The property of the images that reveals a class, with a point per image.
struct PropertyFigure {
  let experiment: ExperimentAnalysis

  /// Example images of the experiment.
  let images: [ExampleMap]

  /// Returns the figure; `nil` if no property reveals a class.
  func figure() throws -> Figure? {
    let properties = (experiment.dataset?.warnings ?? []).compactMap(\.property)
    guard
      let result = properties.first(where: { $0.property == experiment.shortcuts.first?.column }) ?? properties.first,
      experiment.source.format.classes.indices.contains(result.separation.classIndex)
    else { return nil }
    let source = experiment.source
    let separation = result.separation
    let name = source.className(at: separation.classIndex)
    let rows = [(name, separation.members), ("others", separation.others)]
    let examples = try examplePanel(revealedClass: separation.classIndex)
    let isCompression = result.property == ImageProperty.compression.rawValue
    let definition = isCompression ? " (JPEG quality and file bytes per pixel)" : ""
    return Figure(
      of: experiment, "property", title: "\(result.property.capitalizedStart) reveals the class",
      caption: """
        \(result.property)\(definition) alone tells \(name.inQuotes) from the rest, with an AUROC of \
        \(NumberText.fixed(separation.auroc, 2)). Each point is an image, drawn in the mean color of its border. \
        This shows that the data permit a shortcut, and not that the models use it.
        """,
      panels: [plot(rows, axis: "probability of \(name) from \(result.property) alone"), examples].compactMap(\.self),
      data: DataTable(
        columns: ["class", "probability", "border_color"],
        rows: rows.flatMap { name, points in points.map { [name, "\($0.probability)", $0.cssColor] } }))
  }

  private func plot(_ rows: [(name: String, points: [ClassSeparation.Point])], axis: String) -> Panel {
    let rowHeight = 76.0
    let plot = Plot(width: 520, height: 72 + 2 * rowHeight, left: 110, top: 30)
    let scale = Scale.linear([0, 1], unit: .fraction, on: plot.xRange(margin: 8))
    let medians = rows.map { "\($0.name): \(NumberText.percent(try? median($0.points.map(\.probability))))" }
    return plot.panel(title: "Images by class", description: "Median \(axis): \(medians.joined(separator: "; ")).") {
      plot.verticalGrid(scale)
      plot.xAxis(scale, title: axis)
      for (index, row) in rows.enumerated() {
        let y = plot.top + (Double(index) + 0.5) * rowHeight
        Plot.text(row.name, width: plot.left - 10, x: 4, y: y + 4, anchor: "start", style: "row-label")
        swarm(row.points, on: scale, y: y, maxOffset: rowHeight / 2 - 7)
      }
    }
  }

  private func swarm(_ points: [ClassSeparation.Point], on scale: Scale, y: Double, maxOffset: Double) -> Markup {
    let positions = points.map { scale.position($0.probability) }
    let offsets = Beeswarm(positions, diameter: 9, maxOffset: maxOffset).offsets
    return group {
      for (index, point) in points.enumerated() {
        svgShape(
          "circle", ["cx": positions[index], "cy": y + offsets[index], "r": 4.5],
          ["fill": point.cssColor, "class": "swatch"])
      }
    }
  }

  /// Returns a few test images, beginning with those of the class that is revealed; `nil` without images.
  private func examplePanel(revealedClass: Int) throws -> Panel? {
    let revealed = experiment.source.format.classes[revealedClass]
    let shown = (images.filter { $0.className == revealed } + images.filter { $0.className != revealed }).prefix(4)
    guard let format = shown.first?.format else { return nil }
    let items = try shown.map { image in
      let name = experiment.source.className(image.className)
      return try ImageGrid.Item(image.pixels, image.format, label: name, description: name)
    }
    return ImageGrid(title: "Test images", format: format, items: items, columns: items.count).panel
  }
}

extension ClassSeparation.Point {
  fileprivate var cssColor: String { "rgb(\(borderColor.prefix(3).map { "\($0)" }.joined(separator: " ")))" }
}
