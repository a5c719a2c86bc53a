import Conclusions
import Images
import Statistics
import Studies

/// A colored table of the fraction of the heatmap inside the mask by arm and attribution method: does training on the
/// heatmaps of one method improve the heatmaps of the others?
struct CrossAttribution {
  let experiment: ExperimentAnalysis

  /// The figure; `nil` for up to two methods, for which the plots of the distributions suffice.
  var figure: Figure? {
    let shown = experiment.settings.evaluation.methods.map { Metric($0, .inside) }.filter(experiment.metrics.contains)
    guard shown.count > 2 else { return nil }
    let rows: [[Cell]] = experiment.arms.map { arm in
      let reference = experiment.reference(for: arm)
      return shown.map { metric in
        let comparison = reference.map {
          ArmComparison([(arm, $0)], by: metric, experiment: experiment.name, role: .secondary)
        }
        return Cell(
          arm: arm, metric: metric, mean: arm.estimate(of: metric), difference: comparison?.difference)
      }
    }
    return Figure(
      of: experiment, "cross-attribution", title: "Cross-attribution",
      caption: """
        mean percentage of the heatmap \(experiment.source.targetLocation) by arm (rows) and attribution method \
        (columns), with the difference from the arm’s reference in percentage points. Frames mark the method that the \
        loss optimizes. The differences are exploratory. Their confidence intervals, in the figure’s data, are not \
        corrected for multiple comparisons.
        """,
      panels: [panel(rows)],
      data: DataTable(
        columns: [
          "arm", "optimized_method", "reference", "metric", "mean", "mean_lower", "mean_upper", "difference",
          "difference_lower", "difference_upper",
        ],
        rows: rows.joined().map { cell in
          let names = [cell.arm.settings.optimizedMethodTitle, experiment.reference(for: cell.arm)?.name]
          return [cell.arm.name] + names.map { $0 ?? "" } + [cell.metric.name] + DataTable.numbers(cell.mean)
            + DataTable.numbers(cell.difference)
        }))
  }

  private func panel(_ rows: [[Cell]]) -> Panel {
    let (width, height) = Cell.size
    let plot = Plot(
      width: 200 + width * Double(rows[0].count) + 6, height: 62 + height * Double(rows.count) + 6, left: 200, top: 62)
    let methods = rows[0].compactMap(\.metric.method?.title)
    let descriptions = rows.map { row in
      "\(row[0].arm.legend.title): " + row.map { NumberText.percent($0.mean?.value) }.joined(separator: ", ")
    }
    return plot.panel(
      title: "Heatmap \(experiment.source.targetLocation)",
      description: "Columns: \(methods.joined(separator: ", ")). \(descriptions.joined(separator: "; "))."
    ) {
      for (column, method) in methods.enumerated() {
        // The label has a line break after its first word.
        let lines = method.split(separator: " ", maxSplits: 1).map(String.init)
        for (index, line) in lines.enumerated() {
          Plot.text(
            line, x: plot.left + width * (Double(column) + 0.5), y: lines.count == 1 ? 50 : 40 + 14 * Double(index),
            anchor: "middle", style: "label")
        }
      }
      for (index, row) in rows.enumerated() {
        let y = plot.top + height * Double(index)
        let method = row[0].arm.settings.optimizedMethodTitle ?? "no heatmap"
        plot.rowLabel(row[0].arm, among: rows.map { $0[0].arm }, y: y + height / 2 - 7)
        Plot.text("optimizes \(method)", x: 18, y: y + height / 2 + 12, anchor: "start", style: "tick small")
        for (column, cell) in row.enumerated() {
          cell.markup(x: plot.left + width * Double(column), y: y, in: experiment.source)
        }
      }
    }
  }
}

private struct Cell {
  /// The size of a cell in pixels.
  static let size = (width: 92.0, height: 46.0)

  let arm: ArmAnalysis
  let metric: Metric
  let mean: Estimate?

  /// The difference from the arm's reference, as in the planned comparisons.
  let difference: Estimate?

  func markup(x: Double, y: Double, in source: ImageSource) -> Markup {
    let middle = x + Self.size.width / 2
    let text = NumberText.percent(mean?.value)
    let heat = Float(min(max(mean?.value ?? 0, 0), 1))
    // Above this value, the color map is so light that dark text is easier to read.
    let style = heat > 0.62 ? "on-light" : "on-dark"
    let frame: KeyValuePairs<String, Double> = [
      "x": x + 1, "y": y + 1, "width": Self.size.width - 2, "height": Self.size.height - 2,
    ]
    return group {
      svgShape(
        "rect", frame, ["fill": mean == nil ? "#6b7280" : ColorMap.color(heat).css],
        title: "\(arm.name), \(metric.title(in: source)): \(text)")
      if arm.settings.alternatives.flatMap(\.mitigations).contains(where: { $0.optimizedMethod == metric.method }) {
        svgShape("rect", frame, ["class": "frame"])
      }
      Plot.text(text, x: middle, y: y + (difference == nil ? 27 : 20), anchor: "middle", style: "value \(style)")
      if let difference {
        let points = NumberText.signed(difference.value * 100, 1)
        Plot.text(points, x: middle, y: y + 36, anchor: "middle", style: "small \(style)")
      }
    }
  }
}
