import Conclusions
import Documents
import Evaluation
import Files
import Foundation
import Images
import Models
import Statistics
import Studies
import TrialResults

/// The results of an `Audit`, formatted for a terminal or as an HTML page with sections like a study's report.
package struct AuditReport {
  private let audit: Audit

  /// The paths of the model and of its test set, as the user has written them.
  private let model: String
  private let testSet: String

  /// The command that has run the audit.
  private let command: String

  /// Notes about the assumptions made for the model, and about images that were left out. They name no file.
  private let notes: [String]

  /// See `DatasetSettings.lacksPositiveClass(in:)`.
  private let lacksPositiveClass: Bool

  package init(
    _ audit: Audit, model: String, testSet: String, command: String, notes: [String], lacksPositiveClass: Bool
  ) {
    self.audit = audit
    self.lacksPositiveClass = lacksPositiveClass
    self.model = model
    self.testSet = testSet
    self.command = command
    self.notes = notes
  }

  /// The findings, the metrics and the next command, as lines of a terminal.
  /// - Parameter details: further lines below the metrics.
  package func summary(details: [String]) -> [String] {
    let rows = metrics.map { quantity, estimate -> [String] in
      let interval = estimate.interval.map { "\(NumberText.fixed($0.lower, 3)) to \(NumberText.fixed($0.upper, 3))" }
      return [title(Metric(quantity).name, of: quantity), NumberText.fixed(estimate.value, 3), interval ?? ""]
    }
    let table =
      TerminalText.lines(["On \(testSetTitle):"])
      + TerminalText.lines(ofTable: [["metric", "value", "95 % interval"]] + rows)
    let (purpose, command) = nextStep
    return TerminalText.joined([
      TerminalText.lines(sentences), table + details, TerminalText.lines(ofStep: "Next, \(purpose):", command: command),
    ])
  }

  /// Writes `report.html` and its figures into a directory, which is created if necessary, and returns the page's path.
  package func write(to directory: URL) throws -> URL {
    let document = try document()
    try directory.makeDirectory()
    try document.writeFigures(to: directory)
    return try directory.writeFile("report.html", text: HTMLWriter.page(document))
  }

  private func document() throws -> Document {
    let maps = audit.examples.maps(
      of: audit.test.result, format: audit.format, origin: ("", "", model), className: className(at:))
    let confusion = MeanConfusion(audit.counted.outcomes).table(
      classes: audit.format.classes, caption: "Confusion matrix on \(testSetTitle). ")
    let (purpose, command) = nextStep
    let pictures = try CueFigure(
      found: audit.found, illustrated: audit.found.concepts, format: audit.format, className: className(at:)
    ).figure(of: audit.reliances).map(introduced)
    let tests = CueTable(models: [(model, audit.reliances)]).table
    let sections = [
      Section(id: "cues", title: "Cues", blocks: [pictures].blocks + [.table(tests)]),
      Section(id: "confusion", title: "Confusion matrix", blocks: [.table(confusion), .table(metricTable)]),
      Section(id: "errors", title: "Most confident errors", blocks: try errorBlocks(maps.filter { $0.isError })),
      Section(id: "heatmaps", title: "Heatmaps", blocks: try heatmapBlocks(maps.filter { !$0.isError })),
      Section(id: "swap", title: "Swap test", blocks: try swapBlocks()),
      Section(id: "notes", title: "Notes", blocks: [.list(notes)]),
      Section(
        id: "next", title: "Next step", blocks: [.paragraph(RichText("\(purpose.capitalizedStart): ") + .code(command))]
      ),
    ]
    return Document(
      title: sentences[0], lead: sentences.dropFirst().joined(separator: " "),
      overline: "Audit of \(model) on \(testSet)", subtitle: "", sections: sections)
  }

  /// The name of the test set with its count per class, such as "“new” (images: 20 of a, 20 of b)".
  private var testSetTitle: String {
    let classes = audit.format.classes
    let trueClasses = audit.counted.outcomes.trueClasses
    let counts = classes.enumerated().map { index, name in "\(trueClasses.count { $0 == index }) of \(name)" }
    let sizes = classes.count > 6 ? "\(trueClasses.count) of \(classes.count) classes" : counts.joined(separator: ", ")
    return "\(testSet.inQuotes) (\(audit.byPatient == nil ? "images" : "patients"): \(sizes))"
  }

  private var metrics: [(quantity: Metric.Quantity, estimate: Estimate)] {
    // The swap test has a section of its own.
    let edited = Edit.all.flatMap(\.quantities).filter { $0.requirement != .objects }
    return Metric.Quantity.predictionQuantities.compactMap { own in audit.counted.estimate(of: own).map { (own, $0) } }
      + edited.compactMap { own in ModelScores(audit.test.score(of: Metric(own))).mean().map { (own, $0) } }
  }

  /// Returns the title of a metric, with the class that it refers to in a binary task, as in "AUROC (malignant)".
  private func title(_ title: String, of quantity: Metric.Quantity) -> String {
    let format = audit.format
    if lacksPositiveClass, let name = quantity.recalledClass(in: format) {
      return "\(title == quantity.title ? "Recall" : "recall") (\(name))"
    }
    let isOfClass = format.classes.count == 2 && [.sensitivity, .auroc, .averagePrecision].contains(quantity)
    return title + (isOfClass ? " (\(format.classes[format.positiveClass]))" : "")
  }

  private var metricTable: Table {
    Table(
      caption: "Metrics on \(testSet.inQuotes).",
      columns: [.text("metric"), .number("value"), .number("95\u{A0}% confidence interval")],
      rows: metrics.map { quantity, estimate in
        let unit = quantity.unit
        return [
          title(quantity.title, of: quantity), unit.text(estimate.value), unit.text(estimate.interval) ?? "",
        ]
        .map { RichText($0) }
      })
  }

  private func errorBlocks(_ maps: [ExampleMap]) throws -> [Block] {
    let errors = audit.test.outcomes.images.compactMap { Misclassification(image: $0, in: [audit.test.outcomes]) }
    let table = errors.table(
      className: className(at:),
      caption: "The most confident errors on \(testSet.inQuotes). “heatsweep predict” names the files.")
    let figure = try ErrorFigure(errors: maps, className: className).figure().map(introduced)
    return [figure].blocks + [.table(table)]
  }

  private func heatmapBlocks(_ maps: [ExampleMap]) throws -> [Block] {
    guard maps.contains(where: { !$0.isEmpty || $0.showsOcclusion }) else { return [] }
    let panels = try maps.map { try ImageGrid(heatmapOf: $0, title: className($0.className)).panel }
    let figure = Figure(
      name: "maps", title: "Heatmaps",
      caption: """
        the first images of each class, each beside the HiResCAM heatmap of the predicted class. Yellow: the parts \
        that the prediction depends on most.\(maps.occlusionSuffix)
        """,
      panels: panels + [.colorBar],
      data: DataTable(columns: ["image", "class"], rows: maps.map { ["\($0.image)", $0.className] }))
    return [.figure(introduced(figure))]
  }

  private func swapBlocks() throws -> [Block] {
    guard let gap = audit.backgroundGap,
      let figure = try SwapFigure(
        swaps: audit.examples.examples, format: audit.format, region: audit.region, model: "the model",
        className: className(at:)
      ).figure()
    else { return [] }
    let accuracies = [audit.accuracy.value, gap.before, gap.after]
    let table = Table(
      caption: """
        Accuracy on \(testSet.inQuotes), and on some of its images with the \(audit.region.backgroundNoun) of \
        another image. On real images from other sources, it may be far lower or higher.
        """,
      columns: [.text("model")]
        + ["original images", "swap control accuracy", "swap accuracy", "drop (95\u{A0}% CI)"].map { .number($0) },
      rows: [([model] + accuracies.map(NumberText.percent) + [gap.sizeText]).map { RichText($0) }])
    return [.figure(introduced(figure)), .table(table)]
  }

  private func introduced(_ figure: Figure) -> Figure {
    figure.introduced(by: "Test set \(testSet.inQuotes)")
  }

  // MARK: Findings

  /// A sentence or two for each finding.
  private var sentences: [String] {
    audit.findings.flatMap(sentences(about:))
      + (audit.found.concepts == nil ? ["The search for concepts (which needs DINOv2) has not run."] : [])
  }

  /// The recommended next step: a phrase that states its purpose, and the command to run.
  private var nextStep: (purpose: String, command: String) {
    switch audit.findings[0] {
    case .inference(let finding):
      ("if the model was trained in that way, say so", "\(command) \(options(of: finding))")
    case .guessing:
      (
        "check the labels, and look at what the model sees",
        "heatsweep predict \(model.shellWord) IMAGES --heatmaps maps"
      )
    case .missedClasses:
      (
        "train with some images from this source, ten or more per class",
        "heatsweep run FOLDER --counterexamples IMAGES"
      )
    case .follows:
      (
        "look at the pictures in the report and, if they show an artifact, study the model’s training images",
        "heatsweep run FOLDER"
      )
    case .background where audit.region.centerBox != nil:
      ("train on the model’s training images, without their border", "heatsweep run FOLDER --ignore border")
    case .background: ("train on the model’s training images, with masks of what matters", "heatsweep run FOLDER")
    case .accuracy where audit.found.concepts == nil: ("add the missing tests", command)
    case .accuracy: ("test on images from another source", "heatsweep test \(model.shellWord) FOLDER")
    }
  }

  /// Returns a class name for use in a sentence. A numeric name is written as `class = 1`, since a bare number would be
  /// unclear.
  private func className(_ name: String) -> String {
    name.isNumeral ? name.written(withColumn: "class") : name
  }

  private func className(at index: Int) -> String {
    className(audit.format.classes[index])
  }

  private func sentences(about finding: Audit.Finding) -> [String] {
    let background = audit.region.backgroundNoun
    switch finding {
    case .inference(let finding):
      let (assumed, better) = MetricUnit.fraction.texts(finding.assumedAccuracy, finding.accuracy)
      let claim = """
        The model probably needs \(options(of: finding)): it then gets \(better) of \(finding.imageCount) images \
        right, instead of \(assumed).
        """
      let doubt =
        finding.changes.contains(.classes) ? "If the assumed order is right, a shortcut misleads the model. " : ""
      return [claim, "\(doubt)All results below are under the assumption."]
    case .guessing(let accuracy, let chance):
      let degree = accuracy.interval?.upper ?? 1 < chance ? "worse" : "not clearly better"
      let (value, limit) = MetricUnit.fraction.texts(accuracy.value, chance)
      return ["The model is \(degree) than guessing: balanced accuracy is \(value), and chance is \(limit)."]
    case .missedClasses(let classes):
      return ["The model \(classes.clause(place: "in \(testSet.inQuotes)", className: className))."]
    case .follows(let following): return following.sentences(about: "The model")
    case .background where audit.hasSpreadEvidence: return [BorderText.spreadEvidence(usedBy: "The model")]
    case .background(let gap):
      let claim = gap.isLarge ? "relies" : gap.isUndecided ? "may rely" : "is not shown to rely"
      return [
        "The model \(claim) on the \(background).",
        """
        It gets \(NumberText.percent(gap.before)) right if the \(background) agrees with the class, and \
        \(NumberText.percent(gap.after)) if it points to another class (swap accuracy).
        """,
      ] + (audit.region.centerBox == nil ? [] : (gap.isLarge ? [BorderText.meaning] : []) + [BorderText.limit])
    case .accuracy(let estimate, let obstacle):
      let metric = audit.testedClassCount > 1 ? "balanced accuracy" : "which has a single class, accuracy"
      let interval = MetricUnit.fraction.text(estimate.interval).map { " (95\u{A0}% CI \($0))" } ?? ""
      let result = "On \(testSet.inQuotes), \(metric) is \(MetricUnit.fraction.text(estimate.value))\(interval)"
      guard let obstacle else { return ["\(result)."] }
      return ["\(result), but no test for shortcuts could run.", "\(obstacle.text.capitalizedStart)."]
    }
  }

  private func options(of finding: InferenceSettingsCheck.Finding) -> String {
    finding.changes.map { "--\($0.rawValue) \(finding.inference.optionValue(of: $0).shellWord)" }
      .joined(separator: " ")
  }
}
