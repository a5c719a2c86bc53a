import Studies

extension StudyReport {
  /// The main finding as heatmaps and a plot, next to the title; `nil` without comparisons.
  func findingSection(_ maps: [HeatmapFigures]) throws -> Section? {
    guard let headline = mainHeadline else { return nil }
    let main = headline.experiment
    let metric = headline.metric
    let names = Set(main.comparisons.filter { $0.metric == metric }.flatMap { [$0.arm.name, $0.reference.name] })
    let allGroups = analysis.experiments.map { experiment in
      let arms = experiment.arms.filter { names.contains($0.name) && !$0.values(of: metric).isEmpty }
      return StripPlot.Group(experiment: experiment.name, arms: arms)
    }.filter { !$0.arms.isEmpty }
    // The plot shows all experiments if their arms fit on the first screen, otherwise only the headline's.
    let fitsOnScreen = allGroups.count > 1 && allGroups.reduce(0) { $0 + $1.arms.count } <= 6
    let groups = fitsOnScreen ? allGroups : allGroups.filter { $0.experiment == main.name }
    let picture = try maps.first { $0.experiment.name == main.name }?.sideBySide(headline.lead)
    let hasSpread = groups.contains { $0.arms.contains { $0.values(of: metric).count > 1 } }
    let plot = hasSpread ? StripPlot(metric: metric, source: main.source, groups: groups, width: 540).panel : nil
    guard picture != nil || plot != nil else { return nil }
    let region =
      main.source.hasMasks
      ? ", outline of \(main.source.description.outlinedRegion), and percentage of the heatmap \(main.source.targetLocation)"
      : ""
    let captions = [
      picture.map { _ in "HiResCAM heatmaps (yellow: highest attribution)\(region)." },
      plot.map { _ in "Each point is a model; lines show medians with 95\u{A0}% confidence intervals." },
    ]
    let figure = Figure(
      name: "finding", title: "Main finding", caption: RichText(captions.compactMap(\.self).joined(separator: " ")),
      panels: [picture, plot].compactMap(\.self), data: StripPlot.data([metric], groups.flatMap(\.arms)))
    return Section(id: "main-finding", title: "Main finding", style: .finding, blocks: [.figure(figure)])
  }

  /// The errors and heatmaps of a study without comparisons.
  func classifierSection(_ maps: [HeatmapFigures]) throws -> Section? {
    guard mainHeadline == nil else { return nil }
    let blocks = try maps.filter { $0.experiment.arms.count == 1 }.flatMap { maps in
      try [maps.errors(), maps.overlays()].compactMap(\.self).map { Block.figure($0) }
        + maps.experiment.confusionTables.map { Block.table($0) }
    }
    return blocks.isEmpty ? nil : Section(id: "errors", title: "Errors and heatmaps", blocks: blocks)
  }

  var answerSection: Section {
    var blocks: [Block] = study.question.map { [.paragraph(.strong($0))] } ?? []
    for experiment in analysis.experiments {
      if analysis.experiments.count > 1 { blocks.append(.heading("Experiment \(experiment.name)")) }
      blocks.append(.note(experiment.source.description.explanation))
      // The finding of the main experiment is the report's title.
      if let finding = otherFindings.first(where: { $0.experiment == experiment.name }) {
        blocks.append(.paragraph(RichText(finding.text)))
      }
      if let table = experiment.shortcutTable { blocks.append(.table(table)) }
      let results = experiment.results
      if !results.isEmpty { blocks.append(.list(results)) }
      if experiment.comparisons.isEmpty, experiment.arms.count > 1 {
        blocks.append(.placeholder("No comparisons are planned."))
      }
    }
    return Section(id: "results", title: study.question == nil ? "Results" : "Research question", blocks: blocks)
  }
}

extension ExperimentAnalysis {
  /// Accuracies after interventions on the shortcut, the hardest first; `nil` if there are none.
  fileprivate var shortcutTable: Table? {
    // The titles complete "the shortcut is ...".
    let interventions: [(metric: Metric, title: String)] = [
      (.robustAccuracy, "misleading"), (Metric(.accuracyRegionRemoved), "removed"),
      (Metric(.accuracyRegionAdded), "on all images"), (.testAccuracy, "unchanged"),
    ]
    let columns = interventions.filter { column in arms.contains { !$0.values(of: column.metric).isEmpty } }
    guard columns.contains(where: { $0.metric.quantity.changesMaskedRegions }) else { return nil }
    let shownArms = arms.filter { arm in columns.contains { !arm.values(of: $0.metric).isEmpty } }
    return Table(
      caption: "Experiment \(name): median test accuracy by intervention on \(source.shortcut).",
      columns: [.text("arm")] + columns.map { .number($0.title, isHiddenOnPhones: $0.metric == .testAccuracy) },
      rows: shownArms.map { arm in
        [.arm(arm)]
          + columns.map { column in
            arm.doubt(about: column.metric) == nil
              ? RichText(NumberText.percent(arm.median(of: column.metric)?.value)) : "undetermined"
          }
      })
  }
}
