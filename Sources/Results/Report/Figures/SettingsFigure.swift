import Documents
import Studies

/// The validation metric against each swept setting, with a point per finished trial.
extension ExperimentAnalysis {
  /// The most arms that the legend names. Those of lists of values can be told apart by their positions.
  private static let maxLegendArms = 8

  /// Returns `nil` unless several trials have finished.
  func settingsFigure(_ leaderboard: Leaderboard) -> Figure? {
    let records = arms.flatMap(\.records).filter(\.hasKnownOutcome)
    let metric = leaderboard.ranking.metric
    let settings = leaderboard.settings.filter { setting in records.count { setting.value(of: $0) != nil } > 1 }
    let rows = records.map { record in
      [record.trial.id, record.trial.arm.name] + settings.map { $0.value(of: record)?.description ?? "" }
        + [record.state.rawValue, "\(record.isIncluded)", DataTable.number(metric.value(of: record))]
    }
    return figure(
      "settings", title: "Settings",
      caption: """
        \(metric.title) by setting. Large: the best configuration; hollow: below the accuracy threshold; crosses: \
        diverged or failed trials.
        """,
      legend: (2...Self.maxLegendArms).contains(arms.count) ? arms : [],
      panels: settings.map { panel(of: $0, leaderboard, values: records.compactMap(metric.value)) },
      data: DataTable(
        columns: ["trial_id", "arm"] + settings.map(\.name) + ["state", "included", metric.rawValue], rows: rows))
  }

  /// - Parameter values: the metric of all models, so that the panels have the same vertical axis.
  private func panel(of setting: SweptSetting, _ leaderboard: Leaderboard, values: [Double]) -> Panel {
    let plot = Plot(height: 250)
    let metric = leaderboard.ranking.metric
    let points = arms.flatMap { arm in
      arm.records.filter(\.hasKnownOutcome).compactMap { record in
        setting.value(of: record).map { (style: arm.style, record: record, value: $0) }
      }
    }
    let xScale = setting.axis(for: points.map(\.value), on: plot.xRange(margin: 8))
    // The crosses get a row of their own below the lowest value.
    let yScale = Scale.linear(values, within: 0...1, unit: .fraction, on: (plot.yRange.start - 12, plot.yRange.end))
    let best = Set(leaderboard.best?.members.map(\.trial.id) ?? [])
    return plot.panel(title: setting.name, description: "The \(metric.title), with one point per finished trial.") {
      plot.yAxis(yScale, title: metric.title)
      plot.xAxis(xScale, title: setting.name + (setting.spacing == .logarithmic ? " (log)" : ""))
      for (style, record, value) in points {
        let x = xScale.position(setting.coordinate(of: value, trialNumber: record.trial.number))
        let name = "\(record.trial.id) at \(value.shortText)"
        if let result = metric.value(of: record) {
          style.mark(
            x: x, y: yScale.position(result), radius: best.contains(record.trial.id) ? 6 : 3.2,
            filled: record.isIncluded, title: "\(name): \(NumberText.percent(result))")
        } else {
          style.cross(x: x, y: plot.yRange.start - 5, title: "\(name): \(record.state.rawValue)")
        }
      }
    }
  }
}

extension SweptSetting {
  fileprivate func axis(for values: [SettingColumn.Value], on ends: (start: Double, end: Double)) -> Scale {
    switch spacing {
    case .linear: .linear(values.compactMap(\.number), on: ends)
    case .logarithmic: .logarithmic(values.compactMap(\.number), on: ends)
    case .categories: .categories(categoryLabels, on: ends)
    }
  }

  /// Returns the value on the axis. The trials of a category are spread out, since their results are often equal.
  fileprivate func coordinate(of value: SettingColumn.Value, trialNumber: Int) -> Double {
    guard case .categories(let categories) = spacing else { return value.number ?? 0 }
    return Double(categories.firstIndex(of: value) ?? 0) + Double(trialNumber * 3 % 7 - 3) * 0.06
  }
}
