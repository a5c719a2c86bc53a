import Conclusions
import Studies

/// The first two screens of the page, and the verdicts of further experiments.
extension StudyReport {
  var verdictSection: Section? {
    main.map { Section(id: "verdict", title: "Verdict", style: .finding, blocks: $0.tables) }
  }

  /// The table of each experiment with several labels.
  var labelSection: Section {
    let tables = findings.labelTables
    let isAlone = study.experimentsByBaseName.count == 1
    let blocks = tables.flatMap { labels -> [Block] in
      let sentences = (isAlone || isInterim ? [] : labels.sentences) + [labels.modelSentence].compactMap(\.self)
      return (isAlone ? [] : [.heading("Experiment \(labels.name)")])
        + [.table(labels.table), .paragraph(RichText(sentences.joined(separator: " ")))]
    }
    return Section(id: "labels", title: "Labels", style: .finding, blocks: blocks)
  }

  /// The model that a user takes away; `nil` if there is none.
  var modelSection: Section? {
    guard let blocks = findings.experiments.first?.modelBlocks, !blocks.isEmpty else { return nil }
    return Section(id: "model", title: "Chosen model", style: .finding, blocks: blocks)
  }

  /// The accuracy by class and by the column that models rely on; `nil` without such a column.
  var groupSection: Section? {
    main?.followedColumn.map {
      Section(id: "groups", title: "Groups", style: .finding, blocks: [.table(CellTable($0, maxRowCount: 8).table)])
    }
  }

  /// The heatmaps of each arm, beside the regions if they are predicted; `nil` without heatmaps.
  func heatmapSection(_ maps: HeatmapFigures) throws -> Section? {
    guard let figure = try maps.foundRegions() ?? maps.overlays() else { return nil }
    return Section(id: "heatmaps", title: "Heatmaps", style: .finding, blocks: [.figure(figure)])
  }

  var columnFindingSection: Section? {
    main.map {
      Section(id: "columns", title: "Possible shortcuts", blocks: $0.columns.blocks(shownAbove: $0.followedColumn))
    }
  }

  var nextStepSection: Section? {
    guard let words = findings.experiments.first else { return nil }
    let blocks = words.conclusion.nextSteps.enumerated().map { index, step in
      let (purpose, command) = words.text(of: step, directory: nil, studyFile: nil)
      let start = index == 0 ? RichText.strong("Next") + RichText(", \(purpose)") : RichText(purpose.capitalizedStart)
      return Block.paragraph(start + ": " + .code(command))
    }
    return Section(id: "next", title: "Next step", style: .finding, blocks: blocks)
  }

  /// The models by the deciding metric, their ROC curves, and their errors.
  func findingSection(_ maps: HeatmapFigures) throws -> Section? {
    guard let main else { return nil }
    let verdict = main.verdict
    let experiment = verdict.experiment
    let figures = [experiment.rocCurves, try maps.errors(), modelFigure(verdict)]
    let showsConfusion = experiment.judgedArms.count == 1 || verdict.isExternal
    let confusion = showsConfusion ? experiment.confusionTable(of: verdict.results(of: main.chosenArm)) : nil
    let blocks = figures.compactMap(\.self).map(Block.figure) + [confusion].compactMap(\.self).map(Block.table)
    return Section(id: "main-finding", title: "Main figures", style: .finding, blocks: blocks)
  }

  /// Returns a figure with a point per model; `nil` unless an arm has several models.
  private func modelFigure(_ verdict: TestSetVerdict) -> Figure? {
    let metric = verdict.metric
    let arms = verdict.testSet.arms.filter { !$0.values(of: metric).isEmpty }
    guard arms.contains(where: { $0.hasScatter(in: metric) }) else { return nil }
    let plot = StripPlot(metric: metric, source: verdict.experiment.source, arms: arms, width: 560)
    return Figure(
      name: "finding", title: "All models", caption: RichText("Each point is a model. \(StripPlot.legend(of: [plot]))"),
      panels: [plot.panel], data: StripPlot.data([metric], arms))
  }

  func otherVerdictsSection(_ maps: [HeatmapFigures]) throws -> Section {
    let blocks = try zip(analysis.evidence, findings.experiments).dropFirst(findings.mainLabels == nil ? 1 : 0).flatMap
    {
      evidence, words -> [Block] in
      let sentences =
        words.leadingCaveats + [words.shortcut, words.mainResult, words.externalResults].compactMap(\.self)
        + words.qualifications
      var blocks: [Block] = [
        .heading("Experiment \(words.experiment.name)"), .paragraph(.strong(sentences.joined(separator: " "))),
      ]
      blocks += words.modelBlocks
      if !evidence.swapTests.isEmpty { blocks.append(.table(SwapTable(evidence: evidence).table)) }
      blocks += evidence.tables + evidence.columns.blocks()
      guard let label = words.source.label, words.source.labelCount > 1 else { return blocks }
      let figures = try maps.filter { $0.experiment.name == words.experiment.name }.flatMap(figureBlocks)
      return [.details(summary: label, blocks + figures)]
    }
    return Section(
      id: "other-experiments", title: findings.mainLabels == nil ? "Other experiments" : "Results by label",
      blocks: blocks)
  }

  var shortcutSection: Section {
    let blocks = analysis.experiments.flatMap { experiment -> [Block] in
      var blocks: [Block] = []
      if analysis.experiments.count > 1 { blocks.append(.heading("Experiment \(experiment.name)")) }
      blocks.append(.note(experiment.source.description.explanation))
      if experiment.hasValues(.robustAccuracy) || !experiment.hasValues(.swapAccuracy) {
        blocks.append(.table(experiment.shortcutTable))
      }
      return blocks
    }
    return Section(id: "shortcuts", title: "Images and shortcuts", style: .expandedInPrint, blocks: blocks)
  }
}

extension ConclusionText {
  /// The sentences about the chosen model, and the definition of its score; empty without a model.
  fileprivate var modelBlocks: [Block] {
    guard let choice = conclusion.choice else { return [] }
    let definition = choice.comparison.flatMap { comparison in
      comparison.hardestTest.map { _ in
        "The score is the mean of the \(comparison.accuracyName) and the lowest accuracy where a shortcut misleads."
      }
    }
    return [.paragraph(RichText((modelSentences + [definition].compactMap(\.self)).joined(separator: " ")))]
  }
}

extension ExperimentAnalysis {
  /// Accuracies after interventions on the shortcut; empty if the images have no irrelevant region.
  fileprivate var shortcutTable: Table {
    let reliances = arms.compactMap { arm in ShortcutReliance(arm, in: source).map { (arm, $0) } }
    let changedRegions: [(metric: Metric, title: String)] = [
      (Metric(.accuracyRegionRemoved), "removed"), (Metric(.accuracyRegionAdded), "on all images"),
    ]
    let flipRates = source.misleadingVariants.map { (Metric(.flipRate(on: $0)), "predictions changed \($0.title)") }
    let others = (changedRegions + flipRates).filter { hasValues($0.metric) }
    let usual = source.description.hasMisleadingTestImages ? "as in training (validation images)" : "unchanged"
    let rows = reliances.map { arm, reliance -> [RichText] in
      let bound = reliance.isUpperBound && reliance.accuracyWhenMisled != nil ? "at most " : ""
      var texts = [NumberText.percent(reliance.accuracy), bound + NumberText.percent(reliance.accuracyWhenMisled)]
      texts += others.map { NumberText.percent(arm.mean(of: $0.metric)) }
      texts.append(reliance.summary)
      return [.arm(arm)] + texts.map { RichText($0) }
    }
    let reasons = reliances.compactMap { _, reliance -> String? in
      guard case .undetermined(let reason) = reliance.degree else { return nil }
      return " Unknown: \(reason.text)."
    }
    let images = reliances.first?.1.maskedImageCount.map { " (\($0.counted("masked image")))" } ?? ""
    let subject = "Experiment \(name), internal test set\(images): accuracy after changes to \(source.shortcut)"
    return Table(
      caption: RichText("\(subject); means of the models.\(reasons.uniqued().joined())"),
      columns: [.text("arm"), .number(usual), .number("misleading")]
        + others.map { .number($0.title, isHiddenOnPhones: true) } + [.text("conclusion")],
      rows: rows)
  }
}

extension Evidence {
  /// The comparison of the arms, also on each other external test set, and the results of the chosen model.
  fileprivate var tables: [Block] {
    let others = verdicts.filter { $0.isExternal && $0.testSet.name != verdict.testSet.name }
    var blocks = ([verdict] + others).map { Block.table(VerdictTable($0).table) }
    if decidingTest != nil, !verdict.isExternal, Metric.Quantity.predictionQuantities.contains(verdict.metric.quantity)
    {
      blocks.append(
        .note(
          "The recommendation does not rest on these differences: on original images, the shortcut inflates accuracy.")
      )
    }
    if let table = ModelTable(self)?.table { blocks.append(.table(table)) }
    return blocks
  }
}
