import Documents
import Studies

extension StudyReport {
  /// The selection of images that a page shows. It is reduced step by step if the page is too large.
  struct ImageSelection {
    /// Whether the page has the best, median and worst heatmaps.
    var hasGallery = true

    /// The names of the experiments that have images, the most important first.
    var experiments: [String]

    /// The next smaller selection; `nil` if this one is empty.
    var reduced: ImageSelection? {
      let count = hasGallery ? experiments.count : experiments.count / 2
      return experiments.isEmpty
        ? nil : ImageSelection(hasGallery: false, experiments: Array(experiments.prefix(count)))
    }
  }

  var allImages: ImageSelection { ImageSelection(experiments: ([main] + analysis.experiments).map(\.name).uniqued()) }

  /// Returns the report's page, with its sections from top to bottom.
  func document(showing selection: ImageSelection) throws -> Document {
    // Only the gallery's heatmaps have a rank.
    let examples = examples.filter {
      selection.experiments.contains($0.experiment) && (selection.hasGallery || $0.rank == nil)
    }
    let images = images.filter { selection.experiments.contains($0.experiment) }
    let maps = analysis.experiments.map { HeatmapFigures($0, images: images, examples: examples, regions: regions) }
    let figures = try maps.enumerated().map { index, maps in
      Section(
        id: "experiment-\(index + 1)", title: "Figures: experiment \(maps.experiment.name)", style: .collapsed,
        blocks: try maps.blocks(isMain: maps.experiment.name == main.name))
    }
    let showsImages = !selection.experiments.isEmpty
    let heatmaps = try maps.filter { $0.experiment.name == main.name }.flatMap {
      try [$0.overlays(), main.sliceFigure(showsImages ? slices : [])].compactMap(\.self)
    }
    let findings: [Section?] = try [
      Section(id: "heatmaps", title: "Heatmaps", style: .finding, blocks: heatmaps.map(Block.figure)),
      propertySection(showsImages: showsImages), swapSection(showsImages: showsImages), tradeOffSection,
      settingsSection,
    ]
    let allWarnings = warnings.map { [$0.text, $0.details].compactMap(\.self).joined(separator: " ") }
    // The report of a running study shows no hypothesis tests, since stopping at the first significant result would
    // inflate the false positive rate.
    let evidence: [Section?] =
      isInterim
      ? []
      : [
        shortcutSection, confusionSection, otherExperimentsSection, replicationSection, comparisonSection,
        metricSection,
      ]
    let notes: [Section?] = [
      list("all-warnings", "All warnings", allWarnings),
      list("notes", "Notes", remarks + datasetNotes + omissionNotes(selection)),
      try regionSection(showingImagesOf: selection.experiments),
    ]
    let methods =
      [designSection, analysis.exclusionSection] + (isInterim ? [] : [referenceSection, reproducibilitySection])
    return Document(
      title: firstScreen.finding[0], lead: firstScreen.finding.dropFirst().joined(separator: " "), overline: overline,
      subtitle: study.question.map { "Question: \($0)" } ?? "",
      sections: firstScreen.sections + (findings + evidence + notes).compactMap(\.self) + figures + methods)
  }

  /// The finding and the table of each experiment except the first.
  private var otherExperimentsSection: Section {
    let blocks = zip(analysis.tasks, conclusions).dropFirst().flatMap { task, conclusion -> [Block] in
      [
        .heading("Experiment \(task.name)"),
        .paragraph(RichText(task.sentences(about: conclusion).joined(separator: " "))),
        .table(ResultTable(of: task, finding: conclusion.findings[0], in: study).table),
      ]
    }
    return Section(id: "other-experiments", title: "Other experiments", blocks: blocks)
  }

  /// The line above the title, such as "default: 110 trials in 2 experiments, all analyzed".
  private var overline: String {
    let counts = analysis.counts
    let experiments = analysis.experiments.count.counted("experiment")
    let subset = study.subset == nil ? "" : "subset of the study, "
    let outcome =
      counts.included == counts.planned ? "all analyzed" : "\(counts.included) included, \(counts.outcomeSummary)"
    let separator = study.name.last?.isPunctuation == true ? "" : ":"
    return "\(study.name)\(separator) \(subset)\(counts.planned.counted("trial")) in \(experiments), \(outcome)"
  }

  private func list(_ id: String, _ title: String, _ texts: [String]) -> Section {
    Section(id: id, title: title, style: .expandedInPrint, blocks: [.list(texts)])
  }

  /// Returns notes that say which images were omitted.
  private func omissionNotes(_ selection: ImageSelection) -> [String] {
    guard !selection.hasGallery else { return [] }
    let omitted =
      switch analysis.experiments.count - selection.experiments.count {
      case 0: "The best, median and worst heatmaps"
      case analysis.experiments.count: "All images and heatmaps"
      case let count: "Some heatmaps, and all images of \(count.counted("experiment")),"
      }
    return ["\(omitted) are omitted to limit the page’s size; see figures/."]
  }
}
