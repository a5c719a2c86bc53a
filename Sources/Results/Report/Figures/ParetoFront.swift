import Documents
import Studies

extension ExperimentAnalysis {
  /// Scatter plot of accuracy and localization, the fraction of the heatmap inside the mask, with the Pareto front:
  /// models that no other one exceeds in both. `nil` if all models have about the same accuracy, so that there is no
  /// trade-off.
  var paretoFront: Figure? {
    let models = arms.flatMap { arm in
      arm.included.compactMap { record -> Model? in
        guard let accuracy = Metric.testAccuracy.value(of: record), accuracy.isFinite,
          let fraction = Metric.hirescamInside.value(of: record), fraction.isFinite
        else { return nil }
        return Model(record: record, arm: arm, accuracy: accuracy, fractionInside: fraction)
      }
    }
    let accuracies = models.map(\.accuracy)
    guard let lowest = accuracies.min(), let highest = accuracies.max(), highest - lowest > 0.01 else { return nil }
    var bestAccuracy = -Double.infinity
    // Models are ranked by decreasing localization.
    let scores = models.map { ($0.fractionInside, $0.accuracy) }
    let ranked = models.indices.sorted { scores[$0] > scores[$1] }.map { models[$0] }
    var front: [Model] = []
    for model in ranked where model.accuracy > bestAccuracy {
      front.append(model)
      bestAccuracy = model.accuracy
    }
    let frontTrialNumbers = Set(front.map(\.record.trial.number))
    return figure(
      "pareto", title: "Accuracy and localization",
      caption: """
        test accuracy by the fraction of the HiResCAM heatmap \(source.targetLocation), one point per included model. \
        Dashed: Pareto front.
        """,
      legend: arms, panels: [panel(models, front)],
      data: DataTable(
        columns: [
          "trial_id", "arm", "mitigation_weight", "learning_rate", "test_accuracy", "hirescam_inside", "on_front",
        ],
        rows: models.map { model in
          let trial = model.record.trial
          return [
            trial.id, model.arm.name, DataTable.number(trial.arm.mitigationWeight), "\(trial.learningRate)",
            "\(model.accuracy)", "\(model.fractionInside)", "\(frontTrialNumbers.contains(trial.number))",
          ]
        }))
  }

  private func panel(_ models: [Model], _ front: [Model]) -> Panel {
    let plot = Plot(width: 540, height: 340)
    let xScale = Scale.linear([0, 1], within: 0...1, unit: .fraction, on: plot.xRange)
    let yScale = Scale.linear(models.map(\.accuracy) + [1], within: 0...1, unit: .fraction, on: plot.yRange)
    // The front is a step line: no model reaches a combination of accuracy and localization beyond it.
    var line: [(Double, Double)] = []
    var accuracy = plot.yRange.start
    for model in front {
      line.append((xScale.position(model.fractionInside), accuracy))
      accuracy = yScale.position(model.accuracy)
      line.append((xScale.position(model.fractionInside), accuracy))
    }
    line.append((plot.xRange.start, accuracy))
    let texts = front.map {
      "\($0.record.trial.id) (\(NumberText.percent($0.fractionInside)), \(NumberText.percent($0.accuracy)))"
    }
    return plot.panel(
      title: "Accuracy and localization",
      description: "\(models.count.counted("model")); Pareto front: \(texts.joined(separator: ", "))."
    ) {
      plot.yAxis(yScale, title: "test accuracy")
      plot.verticalGrid(xScale)
      Plot.path(line, style: "pareto-front")
      for model in models {
        model.arm.style.mark(
          x: xScale.position(model.fractionInside), y: yScale.position(model.accuracy), radius: 4,
          title: "\(model.record.trial.id): accuracy \(NumberText.percent(model.accuracy)), "
            + "\(NumberText.percent(model.fractionInside)) inside the mask")
      }
      plot.xAxis(xScale, title: "HiResCAM heatmap \(source.targetLocation)")
    }
  }
}

private struct Model {
  let record: TrialRecord
  let arm: ArmAnalysis
  let accuracy: Double
  let fractionInside: Double
}
