import Studies

/// The first two screens of the page, and the verdicts of further experiments.
extension StudyReport {
  var verdictSection: Section? {
    verdict.map { Section(id: "verdict", title: "Verdict", style: .finding, blocks: $0.tables) }
  }

  /// The regions that nobody has drawn, beside the heatmaps; `nil` unless an arm of the verdict has learned from such.
  func foundRegionSection(_ maps: [HeatmapFigures]) throws -> Section? {
    guard let maps = maps.first(where: { $0.experiment.name == verdict?.experiment.name }),
      let figure = try maps.foundRegions()
    else { return nil }
    return Section(id: "found-regions", title: "Regions", style: .finding, blocks: [.figure(figure)])
  }

  var columnFindingSection: Section? {
    guard let verdict, let findings = ColumnFindings(columns(of: verdict.experiment)) else { return nil }
    return Section(id: "columns", title: "Possible shortcuts", style: .finding, blocks: findings.blocks)
  }

  var nextStepSection: Section? {
    guard let verdict else { return nil }
    let next = NextStep(verdict, in: analysis, of: study).text(directory: nil, studyFile: nil)
    let text = RichText.strong("Next") + RichText(", \(next.purpose): ") + .code(next.command)
    let cures = NextStep.cures(verdict, columns: columns(of: verdict.experiment), in: analysis)
    let cureTexts = cures.map { $0.text(directory: nil, studyFile: nil) }.map {
      RichText("\($0.purpose.capitalizedStart): ") + .code($0.command)
    }
    let blocks = ([text] + cureTexts).map(Block.paragraph)
    return Section(id: "next", title: "Next step", style: .finding, blocks: blocks)
  }

  /// The models by the deciding metric, their ROC curves, and their heatmaps or errors.
  func findingSection(_ maps: [HeatmapFigures]) throws -> Section? {
    guard let verdict, let maps = maps.first(where: { $0.experiment.name == verdict.experiment.name }) else {
      return nil
    }
    let experiment = verdict.experiment
    let overlays = maps.hasFoundRegions ? nil : try maps.overlays()
    let figures = [experiment.rocCurves, overlays, try maps.errors(), modelFigure(verdict)]
    let confusion = experiment.judgedArms.count == 1 ? experiment.confusionTables : []
    let blocks = figures.compactMap(\.self).map(Block.figure) + confusion.map(Block.table)
    return blocks.isEmpty ? nil : Section(id: "main-finding", title: "Main figures", style: .finding, blocks: blocks)
  }

  /// Returns a figure with a point per model; `nil` unless an arm has several models.
  private func modelFigure(_ verdict: Verdict) -> Figure? {
    let metric = verdict.metric
    let arms = verdict.experiment.arms.filter { !$0.values(of: metric).isEmpty }
    guard arms.contains(where: { $0.values(of: metric).count > 1 }) else { return nil }
    let plot = StripPlot(metric: metric, source: verdict.experiment.source, arms: arms, width: 560)
    return Figure(
      name: "finding", title: "All models", caption: RichText("Each point is a model. \(StripPlot.legend(of: [plot]))"),
      panels: [plot.panel], data: StripPlot.data([metric], arms))
  }

  var otherVerdictsSection: Section? {
    let blocks = analysis.verdicts.dropFirst().flatMap { verdict -> [Block] in
      [
        .heading("Experiment \(verdict.experiment.name)"),
        .paragraph(.strong(verdict.sentence(counts: analysis.counts))),
      ] + verdict.tables + (ColumnFindings(columns(of: verdict.experiment))?.blocks ?? [])
    }
    return blocks.isEmpty ? nil : Section(id: "other-experiments", title: "Other experiments", blocks: blocks)
  }

  var shortcutSection: Section {
    let blocks = analysis.experiments.flatMap { experiment -> [Block] in
      var blocks: [Block] = []
      if analysis.experiments.count > 1 { blocks.append(.heading("Experiment \(experiment.name)")) }
      blocks.append(.note(experiment.source.description.explanation))
      if let table = experiment.shortcutTable { blocks.append(.table(table)) }
      return blocks
    }
    return Section(id: "shortcuts", title: "Images and shortcuts", style: .expandedInPrint, blocks: blocks)
  }
}

extension ExperimentAnalysis {
  /// Accuracies after interventions on the shortcut; `nil` if the images have no irrelevant region.
  fileprivate var shortcutTable: Table? {
    let reliances = arms.compactMap { ShortcutReliance($0, in: source) }
    guard !reliances.isEmpty else { return nil }
    let changedRegions: [(metric: Metric, title: String)] = [
      (Metric(.accuracyRegionRemoved), "removed"), (Metric(.accuracyRegionAdded), "on all images"),
    ]
    let flipRates = source.misleadingVariants.map { (Metric(.flipRate(on: $0)), "predictions changed \($0.title)") }
    let others = (changedRegions + flipRates).filter { hasValues($0.metric) }
    let usual = source.description.hasMisleadingTestImages ? "as in training (validation images)" : "unchanged"
    let rows = reliances.map { reliance -> [RichText] in
      let bound = reliance.isUpperBound && reliance.accuracyWhenMisled != nil ? "at most " : ""
      var texts = [NumberText.percent(reliance.accuracy), bound + NumberText.percent(reliance.accuracyWhenMisled)]
      texts += others.map { NumberText.percent(reliance.arm.mean(of: $0.metric)) }
      texts.append(reliance.summary)
      return [.arm(reliance.arm)] + texts.map { RichText($0) }
    }
    let reasons = reliances.compactMap { reliance -> String? in
      guard case .undetermined(let reason) = reliance.conclusion else { return nil }
      return " Unknown: \(reason)."
    }
    let subject = "Experiment \(name): accuracy after changes to \(source.shortcut)"
    return Table(
      caption: RichText("\(subject); means of the models.\(reasons.uniqued().joined())"),
      columns: [.text("arm"), .number(usual), .number("misleading")]
        + others.map { .number($0.title, isHiddenOnPhones: true) } + [.text("conclusion")],
      rows: rows)
  }
}

extension Verdict {
  /// The comparison of the arms, and the results of the model that a user takes away.
  fileprivate var tables: [Block] {
    [VerdictTable(self).table, ModelTable(self)?.table].compactMap(\.self).map(Block.table)
  }
}
