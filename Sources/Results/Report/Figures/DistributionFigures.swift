import Conclusions
import Documents
import Studies

/// Figures with a `StripPlot` per metric.
struct DistributionFigures {
  let experiment: ExperimentAnalysis

  /// The figure with the value of each model, like Figures 6 and 7 of the paper that heatsweep implements (see
  /// `README.md`).
  var metrics: Figure? {
    stripPlots(
      ([experiment.testSets[0].metric] + experiment.metrics.filter { $0.quantity.needsHeatmap || $0 == .testAccuracy })
        .uniqued(),
      name: "distributions",
      title: "Distributions",
      caption: """
        one point per included model. Heatmap metrics are means of the per-class means over the test images; empty \
        heatmaps count as 0.
        """)
  }

  /// The figure of how predictions change if a region of the test images is edited, which shows whether models rely on
  /// that region without using heatmaps. `nil` if no misleading variant changes any prediction.
  var variantEffects: Figure? {
    let misleading = experiment.source.misleadingVariants.first { variant in
      experiment.arms.contains { $0.values(of: Metric(.flipRate(on: variant))).contains { $0 > 0 } }
    }
    guard let region = misleading?.region.name else { return nil }
    let actions = experiment.source.variants.map(\.action).joined(separator: ", or ")
    return stripPlots(
      experiment.metrics.filter { $0.quantity.requirement == .variants }, name: "\(region)-interventions",
      title: "\(region.capitalizedStart) interventions",
      caption: "predictions after \(actions). Models that do not rely on the \(region) are unaffected.")
  }

  /// Returns a figure with a panel per metric; `nil` if no metric varies.
  private func stripPlots(_ metrics: [Metric], name: String, title: String, caption: String) -> Figure? {
    let varying = metrics.filter { metric in
      Set(experiment.arms.flatMap { $0.values(of: metric) }).count > 1
        && experiment.arms.contains { $0.hasSeveralValues(in: metric) }
    }
    let plots = varying.map { StripPlot(metric: $0, source: experiment.source, arms: experiment.arms) }
    return Figure(
      of: experiment, name, title: title, caption: "\(caption) \(StripPlot.legend(of: plots))",
      panels: plots.map(\.panel),
      data: StripPlot.data(varying, experiment.arms))
  }
}
