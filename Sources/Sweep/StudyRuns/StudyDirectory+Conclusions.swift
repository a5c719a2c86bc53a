import Cluster
import Conclusions
import Dashboard
import Foundation
import Launchers
import Report
import TrialResults

/// The report of a study, and its conclusions, which `summary.json` stores for all commands and displays.
extension StudyDirectory {
  /// Writes `results.csv`, `summary.json`, the figures and the report into the directory.
  /// - Returns: the report, its path, and warnings about missing figures or comparisons.
  package func writeReport(
    format: StudyReport.Format = .html
  ) throws -> (report: StudyReport, file: URL, warnings: [String]) {
    let models = OutputEntry.models.url(in: url)
    let examples =
      format == .html
      ? ModelExamples(records: records, study: study, models: models, externalTests: externalTests) : ModelExamples()
    let report = report(showing: examples)
    return (report, try report.write(to: url, format: format), report.warnings + examples.warnings)
  }

  /// Analyzes the results, without writing a file.
  /// - Parameter examples: the example images of the figures.
  package func report(showing examples: ModelExamples = ModelExamples()) -> StudyReport {
    var datasets: [DatasetRecord] = []
    // The digest is taken first, so that an external test that ends meanwhile makes the report outdated.
    let digest = StoredSummary.digest(of: stored.header, in: url)
    let tests = try? readExternalTests()
    var caveats: [Caveat] = tests == nil ? [.unreadableExternalTests(file: OutputEntry.externalTests.rawValue)] : []
    do {
      datasets = try storedDatasets()
    } catch {
      caveats.append(.unreadableDatasets(error: "\(error)"))
    }
    let isRunning = stored.isRunning || (try? KubernetesJobs(directory: url).activeSubmissionName) != nil
    var report = StudyReport(
      study: study, studyText: stored.sweep.studyText, analysisPlan: analysisPlan, records: records,
      images: examples.images, examples: examples.maps, regions: examples.regions, swaps: examples.swaps,
      datasets: datasets, externalTests: tests ?? [], caveats: caveats,
      versions: .current, expectsMoreResults: isRunning || stored.trials.contains { $0.state == .otherShard })
    report.resultsDigest = digest
    return report
  }

  /// Writes the report if it is outdated and the study has ended, and returns its conclusions.
  /// - Returns: the conclusion of each experiment, beginning with the one that answers the study's question; `nil` if
  ///   the report stays outdated, since the study is unfinished or writing fails, as in a read-only directory.
  func updateReport() -> [Conclusion]? {
    if let summary = StoredSummary(in: url), summary.isCurrent(for: stored.header, in: url) {
      return summary.conclusions
    }
    guard !stored.isRunning, !records.contains(where: { $0.state == .pending }) else { return nil }
    return try? writeReport().report.conclusions
  }

  /// Updates the report, and returns it for the dashboard; `nil` if it stays outdated.
  package func updateDashboardConclusion() -> DashboardConclusion? {
    guard let conclusions = updateReport() else { return nil }
    return try? DashboardConclusion(ExecutiveSummary(conclusions, of: study), report: OutputEntry.report.url(in: url))
  }
}

extension DashboardConclusion {
  package init(_ summary: ExecutiveSummary, report: URL) throws {
    let (headline, introduction) = summary.page
    self.init(
      finding: headline, sentences: (introduction.isEmpty ? [] : [introduction]) + summary.models,
      caveats: summary.caveats, report: try String(contentsOf: report, encoding: .utf8))
  }
}

extension StudyStatus {
  /// Whether the study has run to its end, so that its report gives a final answer to the study's question.
  package var hasVerdict: Bool { [.complete, .incomplete, .failed].contains(state) && error == nil }
}
