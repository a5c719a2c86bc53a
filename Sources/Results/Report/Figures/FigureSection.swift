import Conclusions
import Studies

/// The section with the figures of an experiment or a label.
struct FigureSection {
  let id: String
  let experiment: ExperimentAnalysis

  /// The examples of this experiment.
  let examples: ModelExamples

  /// Whether this is the main experiment, whose heatmaps and trade-off figure are already at the top of the page.
  let isMain: Bool

  func section() throws -> Section {
    let maps = HeatmapFigures(experiment: experiment, saved: examples)
    let training = TrainingFigures(experiment: experiment)
    var figures = [isMain ? nil : try maps.overlays(), ROCCurves(experiment: experiment).figure, training.curves]
    // Dozens of labels would not fit on the page with all their figures.
    if experiment.source.labelCount == 1 {
      let distributions = DistributionFigures(experiment: experiment)
      let front = ParetoFront(experiment: experiment)
      let hyperparameters = HyperparameterFigures(experiment: experiment)
      figures += try [
        maps.errors(), distributions.metrics, maps.gallery(), CrossAttribution(experiment: experiment).figure,
        distributions.variantEffects, isMain && front.sweepsWeight ? nil : front.figure,
        hyperparameters.mitigationWeights, hyperparameters.learningRates, training.gradientNorms, maps.samples(),
      ]
    }
    return Section(id: id, title: "Figures: experiment \(experiment.name)", style: .collapsed, blocks: figures.blocks)
  }
}
