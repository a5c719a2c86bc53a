import Conclusions
import Search
import Studies
import TrialResults

/// The validation metric against each swept setting, with a point per finished trial.
struct SettingsFigure {
  let experiment: ExperimentAnalysis

  /// The legend is omitted if there are more arms than this. Arms that were generated from lists of values can be told
  /// apart by their positions on the axes.
  private static let maxLegendArms = 8

  private var leaderboard: Leaderboard { experiment.leaderboard }

  /// The figure; `nil` unless several trials have finished.
  var figure: Figure? {
    let metric = leaderboard.ranking.metric
    let points = settingPoints
    let settings = leaderboard.settings.filter { setting in
      points.count { $0.record.trial.value(of: setting) != nil } > 1
    }
    let rows = points.map { _, record, value in
      [record.trial.id, record.trial.armName] + settings.map { record.trial.value(of: $0)?.description ?? "" }
        + [record.state.rawValue, "\(record.isIncluded)", DataTable.number(value)]
    }
    let isPruned = points.contains { $0.record.state == .pruned }
    let hollow =
      isPruned ? "pruned, with the last value, or below the accuracy threshold" : "below the accuracy threshold"
    let marks =
      leaderboard.plotsMeansOverFolds
      ? ", with a point for the mean of each configuration’s folds. Large: the best configuration; "
        + (isPruned ? "hollow: single folds of pruned ones; crosses" : "crosses")
      : ". Large: the best configuration; hollow: \(hollow); crosses"
    return Figure(
      of: experiment, "settings", title: "Settings",
      caption: "\(metric.title) by setting\(marks): diverged or failed trials.",
      legend: (2...Self.maxLegendArms).contains(experiment.arms.count) ? experiment.arms : [],
      panels: settings.map { panel(of: $0, points) },
      data: DataTable(
        columns: ["trial_id", "arm"] + settings.map(leaderboard.title(of:)) + ["state", "included", metric.columnName],
        rows: rows))
  }

  /// A point in the plot: a trial with its validation metric or, if means over folds are plotted, a configuration's
  /// first model with the mean. `value` is `nil` for a trial without a model.
  private typealias Point = (style: ArmStyle, record: TrialRecord, value: Double?)

  private var settingPoints: [Point] {
    let means = leaderboard.plotsMeansOverFolds ? leaderboard.representativeValues : nil
    return experiment.arms.flatMap { arm in
      arm.records.filter(\.hasKnownOutcome).compactMap { record -> Point? in
        guard let means, record.state == .done else {
          return (arm.style, record, record.selectionValue)
        }
        return means[record.trial.id].map { (arm.style, record, $0) }
      }
    }
  }

  /// Returns the scatter plot for one setting.
  /// - Parameter all: the points of all panels, so that all panels have the same vertical axis.
  private func panel(of setting: SearchDimension, _ all: [Point]) -> Panel {
    let plot = Plot(height: 250)
    let metric = leaderboard.ranking.metric
    let points = all.compactMap { point in point.record.trial.value(of: setting).map { (point: point, position: $0) } }
    let xScale = setting.axis(for: points.map(\.position), on: plot.xRange(margin: 8))
    // The crosses get a row of their own below the lowest value.
    let yScale = Scale.linear(
      all.compactMap(\.value), within: 0...1, unit: .fraction, on: (plot.yRange.start - 12, plot.yRange.end))
    let best = Set(leaderboard.ranking.configurations.first?.members.map(\.trial.id) ?? [])
    let unit = leaderboard.plotsMeansOverFolds ? "configuration" : "finished trial"
    let title = leaderboard.title(of: setting)
    return plot.panel(title: title, description: "The \(metric.title), with one point per \(unit).") {
      plot.yAxis(yScale, title: metric.title)
      plot.xAxis(xScale, title: title + (setting.distribution.isLogarithmic ? " (log)" : ""))
      for ((style, record, result), position) in points {
        let x = xScale.position(setting.coordinate(of: position, trialNumber: record.trial.number))
        let name = "\(record.trial.id) at \(position.shortText)"
        if let result {
          style.mark(
            x: x, y: yScale.position(result), radius: best.contains(record.trial.id) ? 6 : 3.2,
            filled: record.isUsable, title: "\(name): \(NumberText.percent(result))")
        } else {
          style.cross(x: x, y: plot.yRange.start - 5, title: "\(name): \(record.state.rawValue)")
        }
      }
    }
  }
}

extension SearchDimension {
  fileprivate func axis(for values: [SettingValue], on ends: (start: Double, end: Double)) -> Scale {
    guard distribution.bounds != nil else { return .categories(categoryLabels, on: ends) }
    let numbers = values.compactMap(\.number)
    return distribution.isLogarithmic ? .logarithmic(numbers, on: ends) : .linear(numbers, on: ends)
  }

  /// Returns the x coordinate for a setting's value. Trials with the same categorical value are jittered, since their
  /// results are often equal.
  fileprivate func coordinate(of value: SettingValue, trialNumber: Int) -> Double {
    guard case .categorical(let categories) = distribution else { return value.number ?? 0 }
    return Double(categories.firstIndex(of: value) ?? 0) + Double(trialNumber * 3 % 7 - 3) * 0.06
  }
}
