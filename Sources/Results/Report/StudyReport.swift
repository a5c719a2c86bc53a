import Conclusions
import Datasets
import Documents
import Files
import Foundation
import Images
import Parallelism
import Statistics
import Studies
import TrialResults

/// Results of a study as files: a CSV table, a JSON summary, a report and its figures. Unfinished studies can be
/// reported too; the report states what is missing.
package struct StudyReport: Sendable {
  package enum Format: String, Sendable, CaseIterable {
    /// `report.html`, a self-contained page.
    case html

    /// The file `summary.json` alone, without figures.
    case json
  }

  /// The maximum size of the page in bytes. Images are left out, with a note, until the page fits. The limit allows for
  /// heatmaps of eight arms on photographs, and for sending the page by email.
  package static let maxPageBytes = 15_000_000

  /// The style sheet of `report.html`, for content security policies.
  package static let style = StyleSheet.page

  let study: Study
  package let analysis: Analysis

  package let firstScreen: FirstScreen

  /// All warnings, the most important first.
  package let warnings: [Warning]

  /// The trials that only the tables list.
  private let replacedRecords: [TrialRecord]

  let examples: ModelExamples
  package let table: OutcomeTable
  let remarks: Remarks
  package var paths = StudyPaths()
  let reproducibility: ReproducibilitySection

  /// A digest of the results from which the report was made, used to check whether `summary.json` is up to date.
  let resultsDigest: String

  /// The conclusion of each experiment, beginning with the one that answers the study's question.
  package var conclusions: [Conclusion] { analysis.conclusions }

  /// The experiment or the label that the leading finding is about. Its heatmaps are at the top of the page.
  package var main: ExperimentAnalysis {
    let labels = analysis.tasks[0].experiments
    return labels.first { $0.name == conclusions[0].findings[0].experiment } ?? labels[0]
  }

  /// The IDs of the compared models of the arms that are not significantly better than chance on the latest test set,
  /// or on the study's own if that has a single class; empty while trials are pending.
  package var trialsAtChance: [String] {
    let labels =
      analysis.counts.pending > 0
      ? [] : analysis.tasks.flatMap { task in task.experiments.map { ($0, task.testSet(of: $0)) } }
    return labels.flatMap { label, latest -> [String] in
      guard let set = [latest, label.testSets[0]].compactMap(\.self).first(where: { $0.chance != nil }) else {
        return []
      }
      // A small external test set on which a model does as well as before takes nothing from its earlier result.
      func holdsUp(_ arm: ArmAnalysis) -> Bool {
        let own = label.testSets[0]
        guard let before = own.arms[named: arm.name]?.mean(of: own.overall) else { return false }
        return label.mayHoldUp(arm.name, on: set) && arm.mean(of: set.overall) ?? 0 > before - Drop.tolerance
      }
      return set.arms.filter { !label.isAboveChance($0.name, on: set) && !holdsUp($0) }.flatMap(\.included).map(
        \.trial.id)
    }
  }

  /// The chosen model of each experiment and label that has one.
  package var choices: [ModelChoice] { analysis.experiments.compactMap(\.choice) }

  package var objections: [Objection] { analysis.tasks.flatMap(Objection.all) }

  package var rankings: [RankingTable] { analysis.experiments.map(\.leaderboard).compactMap(RankingTable.init) }

  package var comparisons: [ArmComparison] { analysis.comparisons }

  package var finding: String { firstScreen.text }

  /// Whether pending trials are still being trained, so that there is no verdict yet.
  let isInterim: Bool

  /// See `Remarks.missingTrials`.
  package var missingTrials: [String] { remarks.missingTrials }

  /// - Parameters:
  ///   - study: a study with at least one experiment.
  ///   - records: one per trial, in any order; trials without a record count as pending.
  ///   - warnings: warnings about results that could not be read.
  package init(
    study: Study, studyText: String, analysisPlan: AnalysisPlan? = nil, records: [TrialRecord],
    replacedRecords: [TrialRecord] = [], examples: ModelExamples = ModelExamples(),
    datasets: [DatasetRecord] = [], externalTests: [ExternalTest] = [], warnings: [Warning] = [],
    versions: SoftwareVersions, hosts: [(name: String, trials: Int, lostAttempts: Int)] = [],
    expectsMoreResults: Bool = false, resultsDigest: String = "",
    missingTests: (ExperimentAnalysis) -> [MissingTest] = { _ in [] }
  ) {
    self.study = study
    // Warnings enter the report only here and in `dataWarnings`, both times without names.
    let records = records.heedingMaskChecks()
    table = OutcomeTable(
      records + replacedRecords, datasets: datasets.map(\.withoutNamesInWarnings),
      external: externalTests.map(\.withoutNamesInWarnings))
    analysis = Analysis(
      study: study, records: records, table: table, titles: ArmLabel.titles, missingTests: missingTests)
    self.warnings = Warning.all(in: analysis, of: study, besides: warnings)
    firstScreen = FirstScreen(
      of: analysis.tasks[0], analysis.conclusions[0], warnings: self.warnings, in: study, text: studyText)
    self.replacedRecords = replacedRecords
    self.examples = examples
    let dataWarnings = datasets.warnings.map {
      DataWarning(experiments: $0.experiments, warning: $0.warning.withoutNames, isNotice: $0.isNotice)
    }
    remarks = Remarks(
      study: study, analysis: analysis, analysisPlan: analysisPlan, dataWarnings: dataWarnings,
      externalTests: table.external)
    reproducibility = ReproducibilitySection(
      study: study, studyText: studyText, records: analysis.records, versions: versions, hosts: hosts)
    self.resultsDigest = resultsDigest
    isInterim = expectsMoreResults && analysis.counts.pending > 0
  }

  /// The findings of all experiments except the first, and the result of a replication.
  package var otherFindings: [String] {
    let others = zip(analysis.tasks, conclusions).dropFirst().map {
      $0.sentences(about: $1).joined(separator: " ").attributed(to: [$0.name])
    }
    return others + [ReplicationSection(published: study.published, analysis: analysis).summary].compactMap(\.self)
  }

  /// The lines that are printed when a study ends: the rankings of searches, the findings of further
  /// experiments, and the `FirstScreen`. The first screen comes last so that it stays visible in the terminal.
  package var summary: [String] {
    guard !isInterim else { return TerminalText.lines([finding]) }
    let start = rankings.map(\.lines) + [TerminalText.lines(otherFindings)]
    return TerminalText.joined(start + [firstScreen.lines(with: paths)])
  }

  /// Writes `results.csv`, `images.csv` (if there are metrics per image), `summary.json`, the report and its figures
  /// into an existing directory. Returns the path of the report, or of `summary.json` for the format `json`.
  /// - Throws: `FileError` with the file that couldn't be written; those written before are complete.
  @discardableResult
  package func write(to directory: URL, format: Format = .html) throws -> URL {
    // The document and the tables are made at the same time, since each takes seconds for thousands of models.
    let parts = concurrentMap(format == .json ? 1 : 2, threads: 2) { part in
      Result<Document?, any Error> {
        guard part == 0 else { return try ReportPage(self).document() }
        try writeTables(to: directory)
        return nil
      }
    }
    let document = try parts.compactMap { try $0.get() }.first
    try document?.writeFigures(to: directory)
    let file = try document.map { try directory.writeFile("report.html", text: page($0)) }
    // The summary is written last, since a matching digest in it is taken to mean that the other files are up to date.
    let summary = directory.appending(path: "summary.json")
    try DurableFile.write(summaryJSON(), to: summary.path)
    return file ?? summary
  }

  private func writeTables(to directory: URL) throws {
    let records = analysis.records + replacedRecords
    try directory.writeFile("results.csv", text: ResultsTable(records, in: table).csv)
    let classes = ResultsTable.byClass(records, in: table)
    if !classes.rows.isEmpty { try directory.writeFile("classes.csv", text: classes.csv) }
    try ResultsTable.writeCurves(of: records, to: directory)
    let cues = analysis.experiments.flatMap { experiment in
      CueTable(models: experiment.arms.map { ($0.name, experiment.reliances[$0.name] ?? []) }).rows.map {
        [experiment.name] + $0
      }
    }
    if !cues.isEmpty {
      try directory.writeFile(
        "cues.csv", text: ([["experiment"] + CueTable.columns] + cues).map(CSVWriter.line).joined())
    }
    let means = analysis.experiments.flatMap { $0.arms.map($0.members(of:)) }
    let images = ImageTable(records, in: table, means: means)
    if !images.isEmpty {
      try DurableFile.write(to: directory.appending(path: "images.csv").path) { append in
        try images.forEachPart { try append(Data($0.utf8)) }
      }
    }
  }

  package func summaryJSON() throws -> Data {
    let encoder = JSONEncoder.pretty
    encoder.keyEncodingStrategy = .convertToSnakeCase
    return try encoder.encode(Summary(self)) + Data("\n".utf8)
  }

  package func html() throws -> String {
    try page(ReportPage(self).document())
  }

  /// The page, with fewer images if it would exceed `maxPageBytes`.
  /// - Parameter whole: the report with all images.
  private func page(_ whole: Document) throws -> String {
    var html = HTMLWriter.page(whole)
    var page = ReportPage(self)
    while html.utf8.count >= Self.maxPageBytes, let smaller = page.reduced {
      page = smaller
      html = HTMLWriter.page(try page.document())
    }
    return html
  }
}

extension DatasetRecord {
  fileprivate var withoutNamesInWarnings: DatasetRecord {
    var record = self
    record.warnings = warnings.map(\.withoutNames)
    record.setupWarnings = setupWarnings.map(\.withoutNames)
    return record
  }
}

extension ExternalTest {
  fileprivate var withoutNamesInWarnings: ExternalTest {
    var test = self
    test.warnings = warnings.map(\.withoutNames)
    return test
  }
}

/// Versions of the software, and the CPU model. With other versions or CPUs, the last digits of results may differ.
package struct SoftwareVersions: Sendable, Equatable, Codable {
  package var heatsweep: String
  package var swift: String
  package var oneDNN: String
  package var zeroMQ: String
  package var sqlite: String
  package var cpuModel: String

  package init(heatsweep: String, swift: String, oneDNN: String, zeroMQ: String, sqlite: String, cpuModel: String) {
    self.heatsweep = heatsweep
    self.swift = swift
    self.oneDNN = oneDNN
    self.zeroMQ = zeroMQ
    self.sqlite = sqlite
    self.cpuModel = cpuModel
  }
}
