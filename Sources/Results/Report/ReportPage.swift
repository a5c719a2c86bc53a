import Conclusions
import Documents
import Studies

/// The sections of `report.html`, with a selection of images that is reduced step by step if the page is too large.
struct ReportPage {
  private let report: StudyReport

  /// Whether the page has the best, median and worst heatmaps.
  private var hasGallery = true

  /// The names of the experiments that have images, the most important first.
  private var illustrated: [String]

  /// Creates the page with all images.
  init(_ report: StudyReport) {
    self.report = report
    illustrated = ([report.main] + report.analysis.experiments).map(\.name).uniqued()
  }

  private var study: Study { report.study }
  private var analysis: Analysis { report.analysis }

  /// The page with the next smaller selection of images; `nil` if this one has none.
  var reduced: ReportPage? {
    guard !illustrated.isEmpty else { return nil }
    var page = self
    page.hasGallery = false
    if !hasGallery { page.illustrated = Array(illustrated.prefix(illustrated.count / 2)) }
    return page
  }

  /// Returns the page, with its sections from top to bottom.
  func document() throws -> Document {
    let mainName = report.main.name
    let figures = try analysis.experiments.enumerated().map { index, experiment in
      try FigureSection(
        id: "experiment-\(index + 1)", experiment: experiment, examples: examples(of: experiment),
        isMain: experiment.name == mainName
      ).section()
    }
    let warnings = report.warnings.map { [$0.text, $0.details].compactMap(\.self).joined(separator: " ") }
    let regions = report.examples.regions.filter { illustrated.contains($0.experiment) }
    let notes = [
      list("all-warnings", "All warnings", warnings), list("notes", "Notes", report.remarks.all + omissionNotes),
      try RegionSection(analysis: analysis, regions: regions).section(),
    ]
    let screen = report.firstScreen
    return Document(
      title: screen.finding[0], lead: screen.finding.dropFirst().joined(separator: " "), overline: overline,
      subtitle: study.question.map { "Question: \($0)" } ?? "",
      sections: Array(
        try [screen.sections(with: report.paths), findings(), evidence, notes, figures, methods].joined()))
  }

  private func examples(of experiment: ExperimentAnalysis) -> ModelExamples {
    illustrated.contains(experiment.name)
      ? report.examples.only(experiment.name, hasGallery: hasGallery) : ModelExamples()
  }

  /// Returns the sections that illustrate the finding: figures of the main experiment, and the effects of settings.
  private func findings() throws -> [Section] {
    let main = report.main
    let examples = examples(of: main)
    let heatmaps = try [
      HeatmapFigures(experiment: main, saved: examples).overlays(),
      SliceFigure(experiment: main, saved: examples.slices).figure(),
    ]

    let swap = try SwapFigure(
      swaps: examples.swaps.filter { $0.arm == main.mainReference.name }.map(\.example), format: main.source.format,
      region: main.source.region, model: "a model of \(main.mainReference.quotedName)",
      className: main.source.className(at:)
    ).figure()?.attributed(to: main.name)
    let front = ParetoFront(experiment: main)
    let tradeOff = front.sweepsWeight ? front.figure : nil
    return [
      try CueSection(analysis: analysis, main: main, hasPictures: illustrated.contains(main.name)).section(),
      Section(id: "heatmaps", title: "Heatmaps", style: .finding, blocks: heatmaps.blocks),

      Section(id: "swap", title: "Swap test", blocks: [swap].blocks),
      Section(id: "trade-off", title: "Trade-off", style: .finding, blocks: [tradeOff].blocks),
      SettingsSection(analysis: analysis, isInterim: report.isInterim).section,
    ]
  }

  private var evidence: [Section] {
    // The report of a running study shows no hypothesis tests, since stopping at the first significant result would
    // inflate the false positive rate.
    guard !report.isInterim else { return [] }
    return [
      ShortcutSection(analysis: analysis).section, ConfusionSection(analysis: analysis).section,
      otherExperimentsSection, ReplicationSection(published: study.published, analysis: analysis).section,
      ComparisonSection(analysis: analysis, equivalenceMargin: study.equivalenceMargin).section,
      MetricSection(analysis: analysis).section,
    ].compactMap(\.self)
  }

  private var methods: [Section] {
    let design = [DesignSection(analysis: analysis).section, ExclusionSection(records: analysis.records).section]
    guard !report.isInterim else { return design }
    let references = ReferenceSection(study: study, analysis: analysis, externalTests: report.table.external)
    return design + [references.section, report.reproducibility.section]
  }

  /// The finding and the table of each experiment except the first.
  private var otherExperimentsSection: Section {
    let blocks = zip(analysis.tasks, analysis.conclusions).dropFirst().flatMap { task, conclusion -> [Block] in
      [
        .heading("Experiment \(task.name)"),
        .paragraph(RichText(task.sentences(about: conclusion).joined(separator: " "))),
        .table(ResultTable(of: task, conclusion, in: study).table),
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

  /// Notes that say which images were omitted.
  private var omissionNotes: [String] {
    guard !hasGallery else { return [] }
    let omitted =
      switch analysis.experiments.count - illustrated.count {
      case 0: "The best, median and worst heatmaps"
      case analysis.experiments.count: "All images and heatmaps"
      case let count: "Some heatmaps, and all images of \(count.counted("experiment")),"
      }
    return ["\(omitted) are omitted to limit the page’s size; see figures/."]
  }
}
