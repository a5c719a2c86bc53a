import Conclusions
import Documents
import Statistics
import Studies

/// The accuracy and the benefit of the mitigation (see `benefitMetric`) for the models of one configuration.
private struct TradeOff {
  let label: String
  let models: ArmAnalysis
  let accuracy: Estimate
  let benefit: Estimate
  var isOnFront = false

  func dominates(_ other: TradeOff) -> Bool {
    let margins = [accuracy.value - other.accuracy.value, benefit.value - other.benefit.value]
    return margins.allSatisfy { $0 > -1e-9 } && margins.contains { $0 > 1e-9 }
  }
}

/// A scatter plot of each configuration's mean accuracy against its mean `benefitMetric`, with the Pareto front of the
/// non-dominated configurations.
struct ParetoFront {
  let experiment: ExperimentAnalysis

  /// With more configurations than this, only the points on the Pareto front get a label and intervals.
  private static let maxLabeledCount = 14

  private var source: ImageSource { experiment.source }

  /// Whether a mitigation is trained with several weights.
  var sweepsWeight: Bool {
    let mitigations = experiment.arms.flatMap(\.included).flatMap(\.trial.settings.mitigations)
    return Dictionary(grouping: mitigations, by: \.type).values.contains { Set($0.map(\.weight)).count > 1 }
  }

  /// The metric that mitigations raise.
  private var benefitMetric: Metric { experiment.hasValues(.swapAccuracy) ? .swapAccuracy : .hirescamInside }

  /// The figure; `nil` if there are fewer than two configurations, or if no weight is swept and all accuracies are
  /// within one percentage point.
  var figure: Figure? {
    let points = tradeOffs
    let accuracies = points.map(\.accuracy.value)
    guard points.count > 1, let lowest = accuracies.min(), let highest = accuracies.max(),
      highest - lowest > 0.01 || sweepsWeight
    else { return nil }
    let labeled = points.filter { $0.isOnFront || points.count <= Self.maxLabeledCount }
    let units = source.countsPatients(in: source.accuracyMetric) ? "test \(experiment.chosenArm.unitNoun)s" : "models"
    let hasIntervals = labeled.contains { $0.accuracy.interval != nil || $0.benefit.interval != nil }
    let intervals = hasIntervals ? " Bars: 95\u{A0}% confidence intervals over the \(units)." : ""
    let columns = [source.accuracyMetric.name, benefitMetric.name].flatMap { [$0, "\($0)_lower", "\($0)_upper"] }
    let rows = points.map { point -> [String] in
      [point.label, point.models.name, "\(point.models.included.count)", "\(point.isOnFront)"]
        + DataTable.numbers(point.accuracy) + DataTable.numbers(point.benefit)
    }
    return Figure(
      of: experiment, "pareto", title: "Trade-off",
      caption: """
        \(source.accuracyMetric.phrase(in: source)) against \(benefitMetric.phrase(in: source)). Each point is the \
        mean of the models of one configuration.\(intervals) Filled and joined: the Pareto front of the means.
        """,
      panels: [panel(points, labeled: labeled)],
      data: DataTable(columns: ["configuration", "arm", "models", "on_front"] + columns, rows: rows))
  }

  private var tradeOffs: [TradeOff] {
    let sweptNames = Set(
      experiment.arms.map(\.settings).filter { $0.search.gridPoint != nil || $0.samplesTunedHyperparameters }.map(
        \.baseName))
    let byArm = Dictionary(grouping: experiment.leaderboard.ranking.configurations, by: \.armName)
    let all = experiment.arms.flatMap { arm -> [TradeOff] in
      let isSearched = arm.settings.samplesTunedHyperparameters
      return byArm[arm.name, default: []].prefix(isSearched ? .max : 1).compactMap { configuration in
        let records = isSearched ? configuration.trials : arm.records
        let models = ArmAnalysis(
          arm.settings, legend: arm.legend, in: experiment.settings, records: records, table: arm.table)
        guard let accuracy = models.estimate(of: source.accuracyMetric),
          let benefit = models.estimate(of: benefitMetric)
        else { return nil }
        let listed = arm.settings.search.gridValues.map(\.setting)
        let swept = experiment.leaderboard.values(of: configuration).filter { isSearched || listed.contains($0.name) }
        let values = swept.map { "\(arm.settings.title(ofSetting: $0.name)) \($0.value.shortText)" }
        let name = values.isEmpty || sweptNames.count > 1 ? [arm.settings.baseName] : []
        return TradeOff(
          label: (name + values).joined(separator: ", "), models: models, accuracy: accuracy, benefit: benefit)
      }
    }
    return all.map { point in
      var point = point
      point.isOnFront = !all.contains { $0.dominates(point) }
      return point
    }
  }

  private func panel(_ points: [TradeOff], labeled: [TradeOff]) -> Panel {
    func scale(_ axis: KeyPath<TradeOff, Estimate>, on range: (start: Double, end: Double)) -> Scale {
      let ends = labeled.compactMap { $0[keyPath: axis].interval }.flatMap { [$0.lower, $0.upper] }
      return Scale.linear(points.map { $0[keyPath: axis].value } + ends, within: 0...1, unit: .fraction, on: range)
    }

    let plot = Plot(width: 640, height: 380)
    let xScale = scale(\.benefit, on: plot.xRange)
    let yScale = scale(\.accuracy, on: plot.yRange)

    func position(_ point: TradeOff) -> (x: Double, y: Double) {
      (xScale.position(point.benefit.value), yScale.position(point.accuracy.value))
    }

    func title(_ point: TradeOff) -> String {
      "\(point.label) (\(NumberText.percent(point.benefit.value)), \(NumberText.percent(point.accuracy.value)))"
    }

    let front = points.filter(\.isOnFront).sorted { $0.benefit.value < $1.benefit.value }
    var layout = LabelLayout(in: plot, avoiding: points.map(position))
    let labels = labeled.map { layout.place($0.label, among: labeled.map(\.label), near: position($0)) }
    return plot.panel(
      title: "Trade-off",
      description:
        "\(points.count.counted("configuration")); Pareto front: \(front.map(title).joined(separator: "; "))."
    ) {
      plot.yAxis(yScale, title: source.accuracyMetric.title(in: source))
      plot.verticalGrid(xScale)
      for point in labeled {
        let (x, y) = position(point)
        let style = "interval faint \(point.models.style.stroke)"
        if let bar = point.benefit.interval {
          Plot.line(from: (xScale.position(bar.lower), y), to: (xScale.position(bar.upper), y), style: style)
        }
        if let bar = point.accuracy.interval {
          Plot.line(from: (x, yScale.position(bar.lower)), to: (x, yScale.position(bar.upper)), style: style)
        }
      }
      Plot.path(front.map(position), style: "pareto-front")
      labels
      for point in points {
        let (x, y) = position(point)
        point.models.style.mark(x: x, y: y, radius: 4.5, filled: point.isOnFront, title: title(point))
      }
      plot.xAxis(xScale, title: benefitMetric.title(in: source))
    }
  }
}
