import Cluster
import Conclusions
import Dashboard
import Evaluation
import Files
import Foundation
import Launchers
import Models
import Report
import Studies
import TrialResults

/// The report of a study, and its conclusions: one per experiment, beginning with the one that answers the study's
/// question. `summary.json` stores them for all commands and displays.
extension StudyDirectory {
  /// The files that the analysis needs in addition to the trials. The report has a warning for each unreadable one.
  private struct AnalysisInputs {
    let digest: String
    var externalTests: [ExternalTest] = []
    var datasets: [DatasetRecord] = []
    var datasetsError: (any Error)?
    var areExternalTestsUnknown = false
    var warnings: [Warning] = []
  }

  /// Analyzes the results, without example images and without writing a file.
  package func report() -> StudyReport {
    makeReport(from: readAnalysisInputs(), examples: ModelExamples())
  }

  /// Writes `results.csv`, `summary.json`, the figures and the report into the directory.
  /// - Parameter chosen: the result of `heatmaps(ofFiles:datasets:)`, which replaces the first heatmaps.
  /// - Returns: the report, its path, and warnings about missing figures or comparisons.
  package func writeReport(
    format: StudyReport.Format = .html, chosen: [(TrialRecord, TrialExamples)] = []
  ) throws -> (report: StudyReport, file: URL, warnings: [String]) {
    let hasPage = FileManager.default.fileExists(atPath: OutputEntry.report.url(in: url).path)
    // Beside the new summary, an outdated page would pass for current.
    if format == .json, hasPage, currentSummary == nil { _ = try writeReport(format: .html) }
    let (report, warnings) = format == .html ? illustratedReport(chosen: chosen) : (report(), [])
    return (report, try report.write(to: url, format: format), report.missingTrials + warnings)
  }

  /// Returns the folder with the files of the current report, without changing the output directory. That is the
  /// directory itself, unless the study has ended and its report is missing or outdated.
  /// - Parameter scratch: an existing folder, into which the report is then written unless it is there already.
  package static func currentReportFolder(of url: URL, scratch: URL) throws -> URL {
    let header = try StoreHeader(directory: url)
    let current = [url, scratch].first { StoredSummary(in: $0)?.isCurrent(for: header, in: url) == true }
    guard current == nil, !header.isRunning else { return current ?? url }
    let results = try StudyDirectory(url)
    guard !results.records.contains(where: { $0.state == .pending }) else { return url }
    try results.illustratedReport().report.write(to: scratch)
    return scratch
  }

  /// The summary of the written report; `nil` if it is missing or outdated.
  var currentSummary: StoredSummary? {
    guard let summary = StoredSummary(in: url), summary.isCurrent(for: stored.header, in: url) else { return nil }
    return summary
  }

  /// Returns a digest that changes whenever the models of a study, or the choice among them, may have changed.
  package static func resultsDigest(of url: URL) throws -> String {
    StoredSummary.digest(of: try StoreHeader(directory: url), in: url)
  }

  /// Returns the chosen models of some experiments, as far as they have one.
  /// - Throws: `HeatsweepError` if one has lost on an external test set, or if the datasets' metadata is unreadable,
  ///   since the choice depends on its patient IDs.
  func choices(of experiments: [String]) throws -> [ModelChoice] {
    let inputs = readAnalysisInputs()
    if let error = inputs.datasetsError { throw error }
    guard !inputs.areExternalTestsUnknown || study.experiments.allSatisfy({ $0.arms.count == 1 }) else {
      throw HeatsweepError(
        """
        \(OutputEntry.externalTests.url(in: url).path): cannot be read, and may show that the default arm is worse; \
        run `heatsweep test` again, or add --arm
        """)
    }
    let summary = currentSummary ?? StoredSummary(makeReport(from: inputs, examples: ModelExamples()))
    if let objection = summary.objections.first(where: { $0.experiments.contains(where: experiments.contains) }) {
      throw HeatsweepError(
        """
        \(url.path): \(objection.text), but these images may share a shortcut; choose \
        \(objection.arms.map { "--arm \($0.shellWord)" }.joined(separator: " or "))
        """)
    }
    return summary.choices.filter { experiments.contains($0.experiment) }
  }

  /// Loads ensembles for a user, each with a warning if the report cannot tell its models from guessing.
  package func deployedPipelines(of ensembles: [[TrialRecord]]) throws -> [Pipeline] {
    let atChance = Set(currentSummary?.trialsAtChance ?? report().trialsAtChance)
    let pool = WeightPool()
    return try ensembles.map { members in
      var pipeline = try pipeline(of: members, pool: pool)
      guard members.allSatisfy({ atChance.contains($0.trial.id) }) else { return pipeline }
      let model = pipeline.preprocessing.label.map { "the model of \($0)" } ?? "this model"
      pipeline.warnings.append(
        "\(model) was not significantly better than chance on its test images; do not rely on it")
      return pipeline
    }
  }

  /// Returns the written report for the dashboard if it is current, and otherwise makes one in memory.
  package func dashboardConclusion() throws -> DashboardConclusion {
    if let summary = currentSummary,
      let html = try? String(contentsOf: OutputEntry.report.url(in: url), encoding: .utf8)
    {
      return DashboardConclusion(summary.firstScreen, html: html, directory: url)
    }
    let report = illustratedReport().report
    return DashboardConclusion(report.firstScreen, html: try report.html(), directory: url)
  }

  /// Returns the report with its example images, and warnings about those that are missing.
  private func illustratedReport(chosen: [(TrialRecord, TrialExamples)] = []) -> (
    report: StudyReport, warnings: [String]
  ) {
    let inputs = readAnalysisInputs()
    var examples = ModelExamples(
      records: records, study: study, models: OutputEntry.models.url(in: url), externalTests: inputs.externalTests)
    for (record, own) in chosen { examples.addChosen(own, of: record) }
    return (makeReport(from: inputs, examples: examples), examples.warnings)
  }

  private func readAnalysisInputs() -> AnalysisInputs {
    // The digest is taken first, so that an external test that ends meanwhile makes the report outdated.
    var inputs = AnalysisInputs(digest: StoredSummary.digest(of: stored.header, in: url))
    if let features = stored.header.removedFeatures.text {
      inputs.warnings.append(Warning(.mixed, "The study uses \(features), so that only heatsweep 3.0 can continue it."))
    }
    do {
      inputs.externalTests = try readExternalTests()
    } catch {
      inputs.areExternalTestsUnknown = true
      inputs.warnings.append(
        Warning(
          .unreadable,
          """
          \(OutputEntry.externalTests.rawValue) cannot be read, so that no external test set counts. Run `heatsweep \
          test` again.
          """
        ))
    }
    do {
      inputs.datasets = try storedDatasets()
    } catch {
      inputs.datasetsError = error
      inputs.warnings.append(
        Warning(
          .unreadable, "The patients of the test images and the warnings about the images are unknown (\(error))."))
    }
    return inputs
  }

  private func makeReport(from inputs: AnalysisInputs, examples: ModelExamples) -> StudyReport {
    let isRunning = stored.header.isRunning || (try? KubernetesJobs(directory: url).activeSubmissionName) != nil
    let edits = LaterEdits(in: url)
    let untested = study.external.filter { set in !inputs.externalTests.contains { $0.dataset.hasSameImages(as: set) } }
    var report = StudyReport(
      study: study, studyText: stored.sweep.studyText, analysisPlan: analysisPlan, records: records,
      replacedRecords: replacedRecords, examples: examples, datasets: inputs.datasets,
      externalTests: inputs.externalTests, warnings: inputs.warnings,
      versions: .current, hosts: stored.hosts, expectsMoreResults: isRunning, resultsDigest: inputs.digest
    ) { experiment in
      // Earlier versions had no such tests, and nothing can be added to a study with removed features.
      let settings = experiment.source.customDataset?.settings
      let isEarlier = settings?.predatesVersion5 == true && experiment.concepts == nil
      guard stored.header.removedFeatures.text == nil else { return [] }
      let lacksConcepts = !isEarlier && experiment.settings.findsConcepts && experiment.concepts == nil
      let lacksProperties = experiment.settings.findsConcepts && experiment.dataset?.found.properties == nil
      let lacksEdits =
        lacksProperties
        ? settings?.predatesVersion6 != true
        : Edit.Stage.allCases.contains { !pendingEdits(of: $0, in: experiment, after: edits).isEmpty }
      return (lacksConcepts ? [.concepts] : []) + (lacksEdits ? [.editedImages] : [])
        + untested.map { .external(path: URL(filePath: $0.path).lastPathComponent) }
    }
    report.paths = StudyPaths(in: url)
    return report
  }
}

extension StudyPaths {
  /// Creates the paths of an output directory and of its study file, unless that stands for a dictionary of Python.
  package init(in directory: URL) {
    let file = Self.studyFile(in: directory)
    let isInput = file?.contains(/inputs\/\w{16}\/study\/study\.yaml$/) == true
    self.init(directory: directory.relativePath, studyFile: isInput ? nil : file)
  }

  /// Returns the path of the study file that was last run in an output directory.
  package static func studyFile(in directory: URL) -> String? {
    let file = try? String(contentsOf: OutputEntry.studyFilePath.url(in: directory), encoding: .utf8)
    let parent = directory.standardizedFileURL.deletingLastPathComponent()
    let path = file.map { URL(filePath: $0, relativeTo: parent).standardizedFileURL.path }
    return path.map(URL.currentDirectory().abbreviating)
  }
}
