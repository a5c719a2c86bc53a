/// A record of the comparisons and inclusion criteria that a study had when its first results arrived. The report uses
/// the record to disclose later (post hoc) edits.
package struct AnalysisPlan: Codable, Sendable, Equatable {
  /// A comparison that is in the study file, or that was removed from the file after its result was known.
  struct Entry: Codable, Sendable, Equatable {
    var comparison: PlannedComparison

    /// The Unix time at which the comparison was added, if both arms already had results; `nil` if it was planned
    /// ahead.
    var lateAddition: Double?
  }

  /// The sample size and inclusion criteria of an experiment, which affect p-values.
  package struct Criteria: Codable, Sendable, Equatable {
    package var trialsPerArm: Int
    package var finalTrials: Int?
    package var minValidationAccuracy: Double

    /// The minimum of the validation accuracy that is used for model selection, `EpochResult.selectionAccuracy`.
    package var minSelectionAccuracy: Double?

    init(_ experiment: Experiment) {
      trialsPerArm = experiment.trialsPerArm
      finalTrials = experiment.finalTrials
      minValidationAccuracy = experiment.minValidationAccuracy
      minSelectionAccuracy = experiment.minSelectionAccuracy
    }
  }

  private var entries: [Entry]

  /// The sample size and inclusion criteria, by experiment name.
  private var criteria: [String: Criteria]

  package init(_ study: Study) {
    entries = study.plannedComparisons.map { Entry(comparison: $0) }
    criteria = study.currentCriteria
  }

  /// Updates the plan after the study file was edited, and records which changes were post hoc.
  /// - Parameters:
  ///   - newName: returns the new name of an arm, given its experiment and its old name.
  ///   - hasResults: returns whether any trial of an arm has a result, given its experiment and its new name.
  ///   - time: the Unix time of the edit.
  package mutating func update(
    to study: Study, newName: (_ experiment: String, _ arm: String) -> String,
    hasResults: (_ experiment: String, _ arm: String) -> Bool, time: Double
  ) {
    func hasKnownResult(_ comparison: PlannedComparison) -> Bool {
      guard let experiment = comparison.experiment else { return false }
      return hasResults(experiment, comparison.reference) && hasResults(experiment, comparison.arm)
    }

    for (index, entry) in entries.enumerated() {
      guard let experiment = entry.comparison.experiment else { continue }
      entries[index].comparison.reference = newName(experiment, entry.comparison.reference)
      entries[index].comparison.arm = newName(experiment, entry.comparison.arm)
    }
    let comparisons = study.plannedComparisons
    entries.removeAll { !comparisons.contains($0.comparison) && !hasKnownResult($0.comparison) }
    for comparison in comparisons where !entries.contains(where: { $0.comparison == comparison }) {
      entries.append(Entry(comparison: comparison, lateAddition: hasKnownResult(comparison) ? time : nil))
    }
    // The recorded criteria of an experiment are overwritten by edits only until the experiment has its first result.
    for (name, newCriteria) in study.currentCriteria {
      let arms = study.experiments.first { $0.name == name }?.arms ?? []
      if criteria[name] == nil || !arms.contains(where: { hasResults(name, $0.name) }) { criteria[name] = newCriteria }
    }
  }

  /// Adds the post hoc edits that another shard of a study has recorded.
  package mutating func merge(_ other: AnalysisPlan, of study: Study) {
    for index in entries.indices where entries[index].lateAddition == nil {
      entries[index].lateAddition = other.lateAddition(of: entries[index].comparison)
    }
    let known = Set(entries.map(\.comparison))
    entries += other.entries.filter { !known.contains($0.comparison) }
    for (name, original) in other.criteria where earlierCriteria(of: name, in: study) == nil {
      criteria[name] = original
    }
  }

  /// Returns the Unix time at which a comparison was added post hoc; `nil` if the comparison was planned ahead.
  package func lateAddition(of comparison: PlannedComparison) -> Double? {
    entries.first { $0.comparison == comparison }?.lateAddition
  }

  /// Returns the comparisons that were removed from the study file when their results were known.
  package func removedComparisons(from study: Study) -> [PlannedComparison] {
    let comparisons = Set(study.plannedComparisons)
    return entries.map(\.comparison).filter { !comparisons.contains($0) }
  }

  /// Returns the criteria that an experiment had when its first result arrived; `nil` if they are still the same.
  package func earlierCriteria(of experiment: String, in study: Study) -> Criteria? {
    guard let original = criteria[experiment], original != study.currentCriteria[experiment] else { return nil }
    return original
  }
}

extension Study {
  /// The criteria by experiment name. They ignore any `subset`, since running a subset does not change the plan.
  fileprivate var currentCriteria: [String: AnalysisPlan.Criteria] {
    Dictionary(uniqueKeysWithValues: fullExperiments.map { ($0.name, AnalysisPlan.Criteria($0)) })
  }
}
