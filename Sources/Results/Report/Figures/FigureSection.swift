import Conclusions
import Studies

extension HeatmapFigures {
  /// Returns the figures of an experiment or a label.
  /// - Parameter isMain: whether this is the main experiment, whose heatmaps and trade-off figure are already at the
  ///   top of the page.
  func blocks(isMain: Bool) throws -> [Block] {
    var figures = [isMain ? nil : try overlays(), experiment.rocCurves, experiment.trainingCurves]
    // Dozens of labels would not fit on the page with all their figures.
    if experiment.source.labelCount == 1 {
      figures += try [
        errors(), experiment.distributions, gallery(), experiment.crossAttribution,
        experiment.variantEffects,
        isMain && experiment.sweepsWeight ? nil : experiment.paretoFront, experiment.mitigationWeights,
        experiment.learningRates,
        experiment.gradientNorms, samples(),
      ]
    }
    return figures.compactMap(\.self).map(Block.figure)
  }
}

extension ExperimentAnalysis {
  /// Returns a figure about this experiment, or `nil` if `panels` is empty. `name` must be unique within the
  /// experiment.
  func figure(
    _ name: String, title: String, caption: String, legend: [ArmAnalysis] = [], panels: [Panel],
    rowLength: Int? = nil, data: DataTable
  ) -> Figure? {
    guard !panels.isEmpty else { return nil }
    return Figure(
      name: "\(self.name)-\(name)", title: title, caption: RichText("Experiment \(self.name): \(caption)"),
      legend: legend, panels: panels, rowLength: rowLength, data: data)
  }
}

extension Figure {
  /// Returns the figure with `words` and a colon prepended to its caption.
  func introduced(by words: String, name: String? = nil) -> Figure {
    Figure(
      name: name ?? self.name, title: title, caption: RichText("\(words): ") + caption, legend: legend, panels: panels,
      rowLength: rowLength, data: data)
  }

  /// Returns the figure with the experiment's name prepended to its name, and with a caption that starts by naming the
  /// experiment and its internal test set.
  func attributed(to experiment: String) -> Figure {
    introduced(by: "Experiment \(experiment), internal test set", name: "\(experiment)-\(name)")
  }
}
