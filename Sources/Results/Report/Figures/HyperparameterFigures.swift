import Conclusions
import Studies
import TrialResults

/// Metrics by hyperparameter, with a point per trial.
struct HyperparameterFigures {
  let experiment: ExperimentAnalysis

  private var table: OutcomeTable { experiment.mainReference.table }

  /// The figure of metrics against the learning rate, which shows whether a difference between arms is due to their
  /// learning rates. `nil` if all trials have the same learning rate.
  var learningRates: Figure? {
    scatterPlots("learning-rates", title: "Learning rates", by: .learningRate, experiment.arms)
  }

  /// The figure of the results by the weight of the mitigation; `nil` if no arm searches its weight.
  var mitigationWeights: Figure? {
    scatterPlots(
      "weights", title: "Mitigation weights", by: .mitigationWeight,
      experiment.arms.filter { $0.settings.search.space.contains("mitigation.weight") })
  }

  private func scatterPlots(
    _ name: String, title: String, by hyperparameter: Hyperparameter, _ arms: [ArmAnalysis]
  ) -> Figure? {
    let records = arms.flatMap(\.records).filter(\.isPlotted)
    let shown = [Metric.hirescamInside, .testAccuracy].filter(experiment.metrics.contains)
    guard Set(records.compactMap { hyperparameter.value(of: $0.trial) }).count > 1 else { return nil }
    return Figure(
      of: experiment, name, title: title,
      caption: """
        metrics by \(hyperparameter.rawValue). Filled: included models; hollow: other models; crosses: trials \
        without a model.
        """,
      legend: arms, panels: shown.map { panel($0, hyperparameter, arms) },
      data: DataTable(
        columns: ["trial_id", "arm", "learning_rate", "mitigation_weight", "state", "included"] + shown.map(\.name),
        rows: records.map { record in
          let trial = record.trial
          let settings = [Hyperparameter.learningRate, .mitigationWeight].map { DataTable.number($0.value(of: trial)) }
          return [trial.id, trial.armName] + settings
            + [record.state.rawValue, "\(record.isIncluded)"]
            + shown.map { DataTable.number(table.value(of: $0, for: record)) }
        }))
  }

  private func panel(_ metric: Metric, _ hyperparameter: Hyperparameter, _ arms: [ArmAnalysis]) -> Panel {
    let plot = Plot(height: 300)
    let records = arms.flatMap(\.records).filter(\.isPlotted)
    let settings = records.compactMap { hyperparameter.value(of: $0.trial) }
    let ends = plot.xRange(margin: 8)
    let xScale: Scale = settings.contains(0) ? .linear(settings, on: ends) : .logarithmic(settings, on: ends)
    let domain = metric.quantity == .inside ? [0, 1] : records.compactMap { table.value(of: metric, for: $0) } + [1]
    let yScale = Scale.linear(domain, within: 0...1, unit: .fraction, on: plot.yRange)
    return plot.panel(
      title: metric.title(in: experiment.source),
      description: "By \(hyperparameter.rawValue), one point per finished trial."
    ) {
      plot.yAxis(yScale, title: metric.quantity.axisTitle)
      plot.xAxis(xScale, title: hyperparameter.rawValue + (xScale.isLogarithmic ? " (log)" : ""))
      for arm in arms {
        for record in arm.records where record.isPlotted && hyperparameter.value(of: record.trial) != nil {
          let setting = hyperparameter.value(of: record.trial) ?? 0
          let x = xScale.position(setting)
          let note = "at \(NumberText.significant(setting))"
          if record.state == .done, let value = table.value(of: metric, for: record), value.isFinite {
            let exclusion = record.isIncluded ? "" : " (excluded)"
            arm.style.mark(
              x: x, y: yScale.position(value), filled: record.isIncluded,
              title: "\(record.trial.id)\(exclusion): \(NumberText.percent(value)) \(note)")
          } else {
            let outcome = record.state == .done ? "no value" : record.state.rawValue
            arm.style.cross(x: x, y: yScale.ends.start - 5, title: "\(record.trial.id): \(outcome) \(note)")
          }
        }
      }
    }
  }
}

extension TrialRecord {
  fileprivate var isPlotted: Bool { hasKnownOutcome && trial.isTested }
}

enum Hyperparameter: String {
  case learningRate = "learning rate"
  case mitigationWeight = "mitigation weight"

  /// Returns the value of this hyperparameter in a trial, or `nil` if it does not apply or has not been sampled yet.
  func value(of trial: Trial) -> Double? {
    guard !trial.hasUnsampledValues else { return nil }
    return switch self {
    case .learningRate: trial.settings.isLinearProbe ? nil : trial.settings.learningRate
    case .mitigationWeight: trial.settings.mitigationWeight
    }
  }
}
