import Foundation
import Report
import StudyRuns

/// The results of a study, which may be unfinished, as its report has them.
public struct StudyResults: Sendable {
  /// The report's findings: a sentence about a shortcut if there is one, and the verdict in one sentence.
  public let verdict: String

  /// All trials of the study, in the order of `results.csv`.
  public let trials: [TrialOutcome]

  /// The comparisons that the study file plans, or the default ones.
  public let comparisons: [Comparison]

  /// Reads an output directory, without changing it. Images and weights are not needed.
  ///
  /// If the study uses extensions, call this within `Heatsweep.main` with the same ones.
  /// - Throws: an error of one line if the directory has no study, a damaged one, or one with unknown extensions.
  public init(directory path: String) throws {
    let directory = try StudyDirectory(URL(filePath: path))
    let report = directory.report()
    verdict = report.finding
    trials = report.analysis.records.map { TrialOutcome($0, in: directory, table: report.table) }
    comparisons = report.comparisons.map { Comparison($0) }
  }
}
