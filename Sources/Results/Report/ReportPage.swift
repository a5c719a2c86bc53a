import Documents
import Studies

extension StudyReport {
  /// The images that a page has, which are reduced to limit its size.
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

  var allImages: ImageSelection { ImageSelection(experiments: conclusions.map(\.experiment)) }

  /// The page from top to bottom. The folders of this module have the same order.
  func document(showing selection: ImageSelection) throws -> Document {
    // Only the gallery's heatmaps have a rank.
    let examples = examples.filter {
      selection.experiments.contains($0.experiment) && (selection.hasGallery || $0.rank == nil)
    }
    let images = images.filter { selection.experiments.contains($0.experiment) }
    let maps = analysis.experiments.map { HeatmapFigures($0, images: images, examples: examples, regions: regions) }
    let mainMaps = maps.first { $0.experiment.name == main?.experiment.name }
    let swap = try swapSection(showsImages: !selection.experiments.isEmpty)
    let isSwapFirst = main?.isAboutBackground == true
    let property = try propertySection(showsImages: !selection.experiments.isEmpty)
    let isPropertyFirst = conclusions.first?.leadingCaveats.contains(where: \.isAboutProperty) == true
    // The chosen settings are the result of a search. Otherwise, the first screen belongs to the evidence.
    let isModelFirst = main?.experiment.settings.isSearch == true
    let warnings = list("caveats", "Caveats", style: .warning, caveats)
    let otherVerdictsSection = try otherVerdictsSection(maps)
    let results: [Section?] =
      findings.mainLabels != nil
      ? [
        labelSection, nextStepSection, warnings, isPropertyFirst ? property : nil, isSwapFirst ? swap : nil,
        try mainMaps.flatMap(heatmapSection), otherVerdictsSection,
      ]
      : [
        isPropertyFirst ? property : nil, isModelFirst ? modelSection : nil, tradeOffSection, isSwapFirst ? swap : nil,
        groupSection, try mainMaps.flatMap(heatmapSection), verdictSection, isModelFirst ? nil : modelSection,
        nextStepSection, warnings, isSwapFirst ? nil : swap,
        isPropertyFirst ? nil : property, columnFindingSection, settingsSection, try mainMaps.flatMap(findingSection),
        labelSection, otherVerdictsSection, replicationSection,
      ]
    let limitations = findings.furtherCaveats + remarks + omissionNotes(selection)
    let details: [Section?] = [
      try regionSection(showingImagesOf: selection.experiments), columnSection, predictionSection, shortcutSection,
      evidenceSection,
      list("limitations", "Limitations", style: .expandedInPrint, limitations),
      list("dataset-notes", "Dataset notes", style: .expandedInPrint, datasetNotes),
      list("unusable-files", "Files that were left out", style: .expandedInPrint, unusableFiles),
    ]
    // The figures of a label stand beside its verdict.
    let figures = try maps.enumerated().filter { isInterim || $1.experiment.source.labelCount == 1 }.map {
      try figureSection(id: "experiment-\($0 + 1)", $1)
    }
    if isInterim { return interimDocument(figures: figures) }
    let methods = [designSection, analysis.exclusionSection, methodsSection, reproducibilitySection]
    return Document(
      title: findings.page.title, lead: findings.page.lead, overline: overline, subtitle: subtitle,
      sections: (results + details).compactMap(\.self) + figures + methods)
  }

  /// The report of a study that is still running. It has figures, but no verdict: testing after each round and stopping
  /// at a significant result would find differences that do not exist.
  private func interimDocument(figures: [Section]) -> Document {
    let expanded =
      findings.mainLabels != nil ? figures : figures.map { Section(id: $0.id, title: $0.title, blocks: $0.blocks) }
    let methods = [designSection, analysis.exclusionSection]
    return Document(
      title: finding, overline: overline, subtitle: "The arms are compared when all trials are finished.",
      sections: [labelSection, findings.mainLabels == nil ? modelSection : nil, settingsSection].compactMap(\.self)
        + expanded + methods)
  }

  /// The question that the title answers.
  private var subtitle: String {
    let experiment =
      study.experimentsByBaseName.count > 1 ? main.map { "Experiment \($0.experiment.settings.baseName)." } : nil
    return [study.question.map { "Question: \($0)" }, experiment].compactMap(\.self).joined(separator: " ")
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

  private func list(_ id: String, _ title: String, style: Section.Style, _ texts: [String]) -> Section {
    Section(id: id, title: title, style: style, blocks: [.list(texts)])
  }

  /// Returns notes that say which images were omitted.
  private func omissionNotes(_ selection: ImageSelection) -> [String] {
    guard !selection.hasGallery else { return [] }
    let omitted =
      switch conclusions.count - selection.experiments.count {
      case 0: "The best, median and worst heatmaps"
      case conclusions.count: "All images and heatmaps"
      case let count: "Some heatmaps, and all images of \(count.counted("experiment")),"
      }
    return ["\(omitted) are omitted to limit the page’s size; see figures/."]
  }
}
