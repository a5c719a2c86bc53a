import Conclusions
import Documents
import Studies

/// Forest plot of the planned comparisons: effects with their intervals. It leaves out metrics for which all
/// differences and the ends of their intervals are 0.
struct ForestPlot {
  let experiment: ExperimentAnalysis

  /// The figure; `nil` unless a metric has several comparisons. For single comparisons, the table suffices.
  var figure: Figure? {
    let compared = experiment.comparisons.filter { $0.test != nil }
    let metrics = compared.filter { !$0.effects.allSatisfy { $0 == 0 } }.map(\.metric).uniqued()
    // If there are more comparisons than metrics, at least one metric has several comparisons.
    guard compared.count(where: { metrics.contains($0.metric) }) > metrics.count else { return nil }
    let hasIntervals = compared.contains { metrics.contains($0.metric) && $0.difference?.interval != nil }
    let intervals = hasIntervals ? ", with 95\u{A0}% confidence intervals (not corrected)" : ""
    let rows = compared.map { comparison -> [String] in
      let names = [comparison.metric.name, comparison.arm.name, comparison.reference.name]
      let pValues = [comparison.test?.p, comparison.adjustedP].map(DataTable.number)
      let sampleSize = comparison.test?.unitCount ?? 0
      return names + DataTable.numbers(comparison.difference) + pValues + [
        "\(sampleSize)", comparison.testSet ?? "internal",
      ]
    }
    return Figure(
      of: experiment, "forest-plot", title: "Effects",
      caption: """
        differences between arms and their references\(intervals). Filled: the verdict is better or worse.
        """,
      panels: metrics.map { metric in panel(metric, compared.filter { $0.metric == metric }) },
      data: DataTable(
        columns: ["metric", "arm", "reference", "difference", "lower", "upper", "p", "p_holm", "n", "test_set"],
        rows: rows))
  }

  private func panel(_ metric: Metric, _ comparisons: [ArmComparison]) -> Panel {
    let rowHeight = 30.0
    // An arm with several references or test sets has one row for each. The row's note names the reference or the test
    // set.
    let notes = comparisons.map { row -> String? in
      let own = comparisons.filter { $0.arm.name == row.arm.name }
      var parts: [String] = []
      if own.contains(where: { $0.reference.name != row.reference.name }) {
        parts.append("vs. \(row.reference.legend.title)")
      }
      if let name = row.testSet, own.contains(where: { $0.testSet != name }) { parts.append("on \(name)") }
      return parts.isEmpty ? nil : parts.joined(separator: " ")
    }
    let noteWidth = notes.compactMap { $0.map { Plot.textWidth($0, size: 10.5) } }.max() ?? 0
    let plot = Plot(
      height: 28 + rowHeight * Double(comparisons.count) + 42,
      left: max(Plot.labelMargin(comparisons.map(\.arm)), min(noteWidth + 26, 160)), top: 28)
    let span = metric.quantity.range.upperBound - metric.quantity.range.lowerBound
    let scale = Scale.linear(
      comparisons.flatMap(\.effects) + [0], within: span.isFinite ? -span...span : nil, unit: metric.quantity.unit,
      on: plot.xRange)
    let zero = scale.position(0)
    let texts = comparisons.map { "\($0.arm.legend.title): \($0.differenceText.text)" }
    return plot.panel(title: metric.title(in: experiment.source), description: texts.joined(separator: "; ") + ".") {
      plot.verticalGrid(scale)
      plot.xAxis(scale, title: "difference from reference")
      Plot.line(from: (zero, plot.top), to: (zero, plot.height - plot.bottom), style: "threshold")
      for (index, comparison) in comparisons.enumerated() {
        let y = plot.top + rowHeight * (Double(index) + 0.5)
        plot.rowLabel(comparison.arm, among: comparisons.map(\.arm), y: y, note: notes[index])
        Plot.interval(comparison.difference?.interval, y: y, scale, comparison.arm.style)
        comparison.arm.style.mark(
          x: scale.position(comparison.difference?.value ?? 0), y: y, radius: 4.5,
          filled: [.better, .worse].contains(comparison.verdict),
          title: texts[index])
      }
    }
  }
}

extension ArmComparison {
  /// The difference and the ends of its interval.
  fileprivate var effects: [Double] {
    [difference?.value, difference?.interval?.lower, difference?.interval?.upper].compactMap(\.self)
  }
}
