import Statistics
import Studies

extension ExperimentAnalysis {
  /// Medians and quartiles of all metrics over the included models of each arm; `nil` if no model is included.
  var metricsByArm: Table? {
    guard arms.contains(where: { !$0.included.isEmpty }) else { return nil }
    let metrics = Metric.all(regions: source.format.regionNames).filter { metric in
      settings.evaluates(metric) && arms.contains { !$0.values(of: metric).isEmpty }
    }
    let countRow = [RichText("models")] + arms.map { RichText("\($0.included.count)") }
    let metricRows = metrics.map { metric -> [RichText] in
      let cells = arms.map { Self.medianWithQuartiles($0.values(of: metric), metric.quantity.unit) }
      return [RichText(metric.title(in: source)).noting(metric.name)] + cells
    }
    let emptyMapRows = settings.evaluation.methods.map { method -> [RichText] in
      let cells = arms.map { RichText(NumberText.percent($0.emptyMapFraction(method))) }
      return [RichText("empty \(method.title) heatmaps")] + cells
    }
    // Arms are columns because there are many more metrics than arms.
    return Table(
      caption: "Experiment \(name): medians over the included models. Small print: quartiles.",
      columns: [.text("metric")] + arms.map { .number($0.name) },
      rows: [countRow] + metricRows + emptyMapRows)
  }

  private static func medianWithQuartiles(_ values: [Double], _ unit: MetricUnit) -> RichText {
    guard let (lower, median, upper) = try? quartiles(values) else { return "–" }
    return RichText(unit.text(median)).noting("[\(unit.text(lower)), \(unit.text(upper))]")
  }

  /// Accuracy and localization per class, because a mean over all images can hide a failing class.
  var metricsByClass: Table? {
    let names = source.format.classes.filter { name in
      arms.contains { $0.included.contains { $0.result?.testByClass[name] != nil } }
    }
    guard !names.isEmpty else { return nil }
    let fractions = [Metric.Quantity.inside, source.shortcutFraction].compactMap(\.self)
    let shown = (fractions.map { Metric(.hirescam, $0) } + fractions.map { Metric(.gradcam, $0) })
      .filter(metrics.contains)
    return Table(
      caption: "Experiment \(name) by class: medians over the included models.",
      columns: [.text("class and arm"), .number("Test accuracy")] + shown.map { .number($0.title(in: source)) },
      rows: names.flatMap { name in
        arms.map { arm in
          let evaluations = arm.included.compactMap { $0.result?.testByClass[name] }

          func text(_ values: [Double]) -> RichText {
            RichText(NumberText.percent(try? median(values.filter(\.isFinite))))
          }

          let mapCells = shown.map { metric -> RichText in
            guard let method = metric.method else { return text([]) }
            return text(evaluations.compactMap { $0[method]?.value(of: metric.quantity) })
          }
          return [RichText("\(name) ") + .arm(arm), text(evaluations.map(\.accuracy))] + mapCells
        }
      })
  }
}
