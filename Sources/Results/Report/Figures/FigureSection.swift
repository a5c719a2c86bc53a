import Conclusions
import Studies

extension StudyReport {
  func figureSection(id: String, _ maps: HeatmapFigures) throws -> Section {
    let blocks = try figureBlocks(maps)
    return Section(
      id: id, title: "Figures: experiment \(maps.experiment.name)", style: .collapsed,
      blocks: blocks.isEmpty ? [.placeholder("No data yet.")] : blocks)
  }

  func figureBlocks(_ maps: HeatmapFigures) throws -> [Block] {
    let experiment = maps.experiment
    // The first figures of the main experiment stand below the verdict. Below a table of labels, only its heatmaps do.
    let isFirst = experiment.name == main?.experiment.name
    let isMain = findings.mainLabels == nil && isFirst
    var figures: [Figure?] = []
    if !isMain {
      figures = [experiment.rocCurves, isFirst ? nil : try maps.foundRegions() ?? maps.overlays(), try maps.errors()]
    }
    // Dozens of labels would not fit on the page with all their images.
    let showsAllImages = experiment.settings.name == experiment.settings.baseName
    figures += [
      showsAllImages ? try maps.gallery() : nil, experiment.distributions, experiment.crossAttribution,
      experiment.variantEffects,
      isMain && experiment.sweepsWeight && !isInterim ? nil : experiment.paretoFront, experiment.mitigationWeights,
      experiment.learningRates, experiment.trainingCurves, experiment.gradientNorms,
      showsAllImages ? try maps.samples() : nil,
    ]
    let tables = [experiment.metricsByArm, experiment.metricsByClass].compactMap(\.self)
    var blocks = figures.compactMap(\.self).map(Block.figure)
    if !tables.isEmpty { blocks.append(.details(summary: "All metrics by arm and class", tables.map(Block.table))) }
    return blocks
  }
}

extension ExperimentAnalysis {
  /// A figure of the experiment; `nil` without panels. Its name is unique within the experiment.
  func figure(
    _ name: String, title: String, caption: String, legend: [ArmAnalysis] = [], panels: [Panel], data: DataTable
  ) -> Figure? {
    guard !panels.isEmpty else { return nil }
    return Figure(
      name: "\(self.name)-\(name)", title: title, caption: RichText("Experiment \(self.name): \(caption)"),
      legend: legend, panels: panels, data: data)
  }
}

extension Figure {
  /// Returns the figure with the words before its caption that say what it is about.
  func introduced(by words: String, name: String? = nil) -> Figure {
    Figure(
      name: name ?? self.name, title: title, caption: RichText("\(words): ") + caption, legend: legend, panels: panels,
      data: data)
  }

  /// Returns the figure as one about the internal test set of an experiment.
  func attributed(to experiment: String) -> Figure {
    introduced(by: "Experiment \(experiment), internal test set", name: "\(experiment)-\(name)")
  }
}
