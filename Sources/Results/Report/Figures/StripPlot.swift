import Conclusions
import Documents
import Statistics
import Studies

/// Strip plot of a metric: a point for each included model, and the arm's mean with its interval below.
struct StripPlot {
  let metric: Metric
  let source: ImageSource
  let arms: [ArmAnalysis]

  private static let rowHeight = 34.0

  /// Returns the sentence for a caption that explains the plots' lines: means, and confidence intervals if there are
  /// any.
  static func legend(of plots: [StripPlot]) -> String {
    let isPooled = plots.contains { $0.source.countsPatients(in: $0.metric) }
    let hasIntervals = plots.contains { plot in
      plot.arms.contains { arm in arm.estimate(of: plot.metric)?.interval.map { $0.lower < $0.upper } == true }
    }
    let intervals =
      hasIntervals ? ", with 95\u{A0}% confidence intervals over the \(isPooled ? "test set" : "models")" : ""
    return "Lines: means\(intervals)."
  }

  var panel: Panel {
    let height = Double(arms.count) * Self.rowHeight
    let left = Plot.labelMargin(arms, maxWidth: Plot.defaultWidth * 0.4)
    let plot = Plot(height: 28 + height + 40, left: left, top: 28, bottom: 40)
    let scale = self.scale(plot)
    let title = metric.quantity.axisTitle
    return plot.panel(title: metric.title(in: source), description: description) {
      plot.verticalGrid(scale)
      plot.xAxis(scale, title: scale.isLogarithmic ? "\(title) (log)" : title)
      for (index, arm) in arms.enumerated() {
        row(arm, top: plot.top + Double(index) * Self.rowHeight, scale, plot)
      }
    }
  }

  /// Returns the x axis. It is logarithmic if the metric is a fraction on a named region and some arm's median is below
  /// 1 % of the highest value.
  private func scale(_ plot: Plot) -> Scale {
    let intervals = arms.compactMap { $0.estimate(of: metric)?.interval }
    let values = arms.flatMap { $0.values(of: metric) } + intervals.flatMap { [$0.lower, $0.upper] }
    let quantity = metric.quantity
    let highest = values.max() ?? 0
    let lowestMedian = arms.compactMap { try? median($0.values(of: metric)) }.min() ?? highest
    if quantity.regionName != nil, lowestMedian < highest / 100 {
      return .logarithmic(values, floor: 1e-6, on: plot.xRange)
    }
    // Fractions inside the mask have the same axis in all panels, so that attribution methods can be compared.
    return .linear(quantity == .inside ? [0, 1] : values, within: quantity.range, unit: quantity.unit, on: plot.xRange)
  }

  private var description: String {
    let texts = arms.map { arm -> String in
      guard let mean = arm.estimate(of: metric) else { return "\(arm.legend.title): no value" }
      let unit = metric.quantity.unit
      let models = arm.values(of: metric).count.counted("model")
      let interval = unit.text(mean.interval).map { " (\($0))" } ?? ""
      return "\(arm.legend.title): \(models), mean \(unit.text(mean.value))\(interval)"
    }
    return texts.joined(separator: "; ") + "."
  }

  private func row(_ arm: ArmAnalysis, top: Double, _ scale: Scale, _ plot: Plot) -> Markup {
    let points = zip(arm.included, arm.valuesByModel(of: metric)).compactMap { record, value in
      value.map { (id: record.trial.id, value: $0) }
    }
    let positions = points.map { scale.position($0.value) }
    let unit = metric.quantity.unit
    let style = arm.style
    let beeswarm = Beeswarm(positions, diameter: 6, maxOffset: 10)
    return group {
      plot.rowLabel(arm, among: arms, y: top + 14)
      for (index, point) in points.enumerated() {
        style.mark(
          x: positions[index], y: top + 13 + beeswarm.offsets[index], radius: beeswarm.diameter / 2 - 0.2,
          title: "\(point.id): \(unit.text(point.value))")
      }
      if let mean = arm.estimate(of: metric) {
        let x = scale.position(mean.value)
        Plot.interval(mean.interval, y: top + 28, scale, style)
        Plot.line(from: (x, top + 24), to: (x, top + 32), style: "mean \(style.stroke)")
      }
    }
  }

  static func data(_ metrics: [Metric], _ arms: [ArmAnalysis]) -> DataTable {
    DataTable(
      columns: ["trial_id", "arm"] + metrics.map(\.name),
      rows: arms.flatMap { arm in
        let columns = metrics.map(arm.valuesByModel)
        return arm.included.enumerated().map { index, record in
          [record.trial.id, arm.name] + columns.map { DataTable.number($0[index]) }
        }
      })
  }
}
