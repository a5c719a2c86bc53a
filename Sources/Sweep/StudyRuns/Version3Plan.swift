import Cluster
import Studies

/// What an `AnalysisPlan` of heatsweep 3.0 has recorded in addition. That version allowed more edits than growth, and
/// accounted for them in its report.
struct Version3Plan: Decodable {
  private struct Entry: Decodable {
    let comparison: PlannedComparison
  }

  private struct Criteria: Decodable {
    let minValidationAccuracy: Double
    let minSelectionAccuracy: Double?
  }

  private let entries: [Entry]
  private let criteria: [String: Criteria]

  /// Returns an edit that the report would now conceal; `nil` if the study has had none.
  func removedFeature(in study: Study) -> RemovedFeature? {
    guard Set(entries.map(\.comparison)).isSubset(of: study.plannedComparisons) else {
      return RemovedFeature("comparisons or arms that were removed after their results")
    }
    let hasSameMinimums = study.experiments.allSatisfy { experiment in
      guard let planned = criteria[experiment.name] else { return true }
      return planned.minValidationAccuracy == experiment.minValidationAccuracy
        && planned.minSelectionAccuracy == experiment.minSelectionAccuracy
    }
    return hasSameMinimums ? nil : RemovedFeature("a minimum accuracy that was changed after the results")
  }
}
