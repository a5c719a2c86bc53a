import Conclusions
import Documents
import Statistics
import Studies
import TrialResults

/// Figures of the accuracy and the gradient norms by epoch.
struct TrainingFigures {
  let experiment: ExperimentAnalysis

  /// The figure of the accuracies by epoch; `nil` if all accuracies are equal.
  var curves: Figure? {
    let shown = experiment.arms.filter { $0.records.contains { ($0.result?.epochs.count ?? 0) > 1 } }
    let results = shown.flatMap(\.records).compactMap(\.result)
    guard Set(results.flatMap(\.epochs).map(\.validationAccuracy)).count > 1 else { return nil }
    let isPruned = results.contains(where: \.isPruned)
    return Figure(
      of: experiment, "training", title: "Training",
      caption: """
        validation accuracy by epoch, one line per model. Dotted: \(isPruned ? "pruned or " : "")excluded models.\
        \(experiment.settings.minValidationAccuracy > 0 ? " Dashed: accuracy threshold for inclusion." : "")
        """,
      panels: shown.map { curvePanel($0, results) },
      data: DataTable(
        columns: [
          "trial_id", "arm", "epoch", "training_loss", "training_accuracy", "validation_loss", "validation_accuracy",
        ],
        rows: shown.flatMap(\.records).flatMap { record in
          (record.result?.epochs ?? []).enumerated().map { index, epoch in
            [
              record.trial.id, record.trial.armName, "\(index + 1)", "\(epoch.trainingLoss)",
              "\(epoch.trainingAccuracy)", "\(epoch.validationLoss)", "\(epoch.validationAccuracy)",
            ]
          }
        }))
  }

  /// Returns the panel with one arm's validation curves.
  /// - Parameter results: the results of all arms, so that all panels have the same axes.
  private func curvePanel(_ arm: ArmAnalysis, _ results: [TrialResult]) -> Panel {
    let plot = Plot(width: 262, height: 236)
    let threshold = experiment.settings.minValidationAccuracy
    let accuracies = results.flatMap(\.epochs).map(\.validationAccuracy)
    let xScale = Scale.integers(upTo: results.map(\.epochs.count).max() ?? 1, on: plot.xRange(margin: 8))
    let yScale = Scale.linear(accuracies + [threshold, 1], within: 0...1, unit: .fraction, on: plot.yRange)
    let modelCount = arm.records.count { $0.result != nil }
    return plot.panel(
      title: arm.legend.title.capitalizedStart,
      description: "Validation accuracy of \(modelCount.counted("model")) by epoch; \(arm.counts.included) included."
    ) {
      plot.yAxis(yScale, title: "validation accuracy")
      plot.xAxis(xScale, title: "epoch")
      for record in arm.records {
        let points = (record.result?.epochs ?? []).enumerated().filter { $0.element.validationAccuracy.isFinite }
          .map { (xScale.position(Double($0.offset + 1)), yScale.position($0.element.validationAccuracy)) }
        arm.style.path(points, style: record.isUsable ? "curve" : "curve excluded", title: record.trial.id)
      }
      if threshold > 0 { plot.horizontalLine(yScale.position(threshold)) }
    }
  }

  /// The figure of the norms of the gradients; `nil` if no arm has a heatmap loss.
  var gradientNorms: Figure? {
    let shown = experiment.arms.filter { $0.records.contains { ($0.result?.gradientRatios.count ?? 0) > 1 } }
    return Figure(
      of: experiment, "gradient-norms", title: "Gradient norms",
      caption: """
        gradient norm of the heatmap loss divided by that of the classification loss, with respect to all trainable \
        weights, for the first batch of each epoch. Thin: trials; thick: medians. At 1, both gradients have the same \
        norm.
        """,
      legend: shown, panels: shown.isEmpty ? [] : [gradientNormPanel(shown)],
      data: DataTable(
        columns: ["trial_id", "arm", "epoch", "classification_norm", "heatmap_norm"],
        rows: shown.flatMap(\.records).flatMap { record in
          (record.result?.epochs ?? []).enumerated().compactMap { index, epoch in
            epoch.gradientNorms.map {
              [record.trial.id, record.trial.armName, "\(index + 1)", "\($0.classification)", "\($0.heatmap)"]
            }
          }
        }))
  }

  private func gradientNormPanel(_ arms: [ArmAnalysis]) -> Panel {
    let plot = Plot(width: 540, height: 320, left: 78)
    let all = arms.flatMap(\.records).compactMap(\.result).flatMap(\.gradientRatios)
    let xScale = Scale.integers(upTo: all.map(\.epoch).max() ?? 1, on: plot.xRange(margin: 10))
    let yScale = Scale.logarithmic(all.map(\.ratio) + [1], on: plot.yRange)

    func line(_ ratios: [(epoch: Int, ratio: Double)], _ arm: ArmAnalysis, _ title: String, _ style: String) -> Markup {
      let points = ratios.map { (xScale.position(Double($0.epoch)), yScale.position($0.ratio)) }
      return arm.style.path(points, style: style, title: title)
    }

    let medians = arms.map { arm in
      let ratios = Dictionary(grouping: arm.records.compactMap(\.result).flatMap(\.gradientRatios), by: \.epoch)
      return ratios.sorted { $0.key < $1.key }.compactMap { epoch, ratios in
        (try? median(ratios.map(\.ratio))).map { (epoch: epoch, ratio: $0) }
      }
    }
    let texts = zip(arms, medians).map { arm, medians in
      let first = medians.first?.ratio ?? 0
      let last = medians.last?.ratio ?? 0
      return "\(arm.legend.title): median from \(NumberText.significant(first)) to \(NumberText.significant(last))"
    }
    return plot.panel(title: "Heatmap loss / classification loss", description: texts.joined(separator: "; ") + ".") {
      plot.yAxis(yScale, title: "ratio of gradient norms")
      plot.xAxis(xScale, title: "epoch")
      plot.horizontalLine(yScale.position(1))
      for arm in arms {
        for record in arm.records {
          line(record.result?.gradientRatios ?? [], arm, record.trial.id, "curve")
        }
      }
      for (arm, medians) in zip(arms, medians) {
        line(medians, arm, "\(arm.legend.title), median", "curve main")
      }
    }
  }
}

extension TrialResult {
  /// The gradient norm of the heatmap loss divided by the gradient norm of the classification loss, by epoch, counted
  /// from 1.
  fileprivate var gradientRatios: [(epoch: Int, ratio: Double)] {
    epochs.enumerated().compactMap { index, epoch in
      guard let norms = epoch.gradientNorms, norms.classification > 0, norms.heatmap > 0 else { return nil }
      let ratio = norms.heatmap / norms.classification
      return ratio.isFinite ? (index + 1, ratio) : nil
    }
  }
}
