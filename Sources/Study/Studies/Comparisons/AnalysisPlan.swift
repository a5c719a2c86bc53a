/// A study's comparisons and criteria as they were when its first results arrived, to report post hoc edits.
package struct AnalysisPlan: Codable, Sendable, Equatable {
  /// A comparison of the study file, or one that was removed from the file when its result was known.
  struct Entry: Codable, Sendable, Equatable {
    var comparison: PlannedComparison

    /// The Unix time at which it was added post hoc, when both arms had results; `nil` if it was planned.
    var lateAddition: Double?
  }

  /// The sample size and inclusion criteria of an experiment, which affect p-values.
  package struct Criteria: Codable, Sendable, Equatable {
    package var trialsPerArm: Int
    package var minValidationAccuracy: Double

    /// The minimum of the validation accuracy that is used for model selection, `EpochResult.selectionAccuracy`.
    package var minSelectionAccuracy: Double?

    init(_ experiment: Experiment) {
      trialsPerArm = experiment.trialsPerArm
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

  /// Records the changes in an edited study.
  /// - Parameters:
  ///   - newIDs: the ID of each arm whose trials are kept, by its ID before the edit.
  ///   - armsWithResults: the arms of which any trial has a result, by their IDs before the edit.
  ///   - time: the Unix time of the edit.
  package mutating func update(to study: Study, newIDs: [ArmID: ArmID], armsWithResults: Set<ArmID>, time: Double) {
    let renaming = Renaming(newIDs)
    apply(renaming)
    let armsWithResults = Set(armsWithResults.map(renaming.newID))

    func hasResults(_ experiment: String, _ arm: String) -> Bool {
      armsWithResults.contains(ArmID(experiment: experiment, arm: arm))
    }

    func hasKnownResult(_ comparison: PlannedComparison) -> Bool {
      guard let experiment = comparison.experiment else { return false }
      return hasResults(experiment, comparison.reference) && hasResults(experiment, comparison.arm)
    }

    let comparisons = study.plannedComparisons
    entries.removeAll { !comparisons.contains($0.comparison) && !hasKnownResult($0.comparison) }
    for comparison in comparisons where !entries.contains(where: { $0.comparison == comparison }) {
      entries.append(Entry(comparison: comparison, lateAddition: hasKnownResult(comparison) ? time : nil))
    }
    // The criteria of an experiment follow the study file until its first result arrives.
    for (name, newCriteria) in study.currentCriteria {
      let arms = study.experiments.first { $0.name == name }?.arms ?? []
      if criteria[name] == nil || !arms.contains(where: { hasResults(name, $0.name) }) { criteria[name] = newCriteria }
    }
  }

  private mutating func apply(_ renaming: Renaming) {
    for (index, comparison) in entries.map(\.comparison).enumerated() {
      guard let experiment = comparison.experiment else { continue }
      let reference = renaming.newID(of: ArmID(experiment: experiment, arm: comparison.reference))
      let arm = renaming.newID(of: ArmID(experiment: experiment, arm: comparison.arm))
      entries[index].comparison.experiment = arm.experiment
      entries[index].comparison.reference = reference.arm
      entries[index].comparison.arm = arm.arm
    }
    let oldCriteria = criteria
    for (oldName, newName) in renaming.experiments.sorted(by: <) {
      criteria[newName] = oldCriteria[oldName]
    }
  }

  /// Returns the `time` of the edit that added a comparison post hoc; `nil` if it was planned.
  package func lateAddition(of comparison: PlannedComparison) -> Double? {
    entries.first { $0.comparison == comparison }?.lateAddition
  }

  /// Returns the comparisons that were removed from the study file when their results were known.
  package func removedComparisons(from study: Study) -> [PlannedComparison] {
    let comparisons = Set(study.plannedComparisons)
    return entries.map(\.comparison).filter { !comparisons.contains($0) }
  }

  /// Returns the criteria at the time of the first result; `nil` unless they have changed since then.
  package func earlierCriteria(of experiment: String, in study: Study) -> Criteria? {
    guard let original = criteria[experiment], original != study.currentCriteria[experiment] else { return nil }
    return original
  }
}

/// The new names of arms and experiments after an edit.
private struct Renaming {
  private let newIDs: [ArmID: ArmID]

  /// The new names of the renamed experiments. An arm that moves from or to an experiment that stays renames none.
  let experiments: [String: String]

  init(_ newIDs: [ArmID: ArmID]) {
    self.newIDs = newIDs
    let names = newIDs.map { (old: $0.key.experiment, new: $0.value.experiment) }
    let kept = Set(names.filter { $0.old == $0.new }.map(\.old))
    let changed = names.filter { !kept.contains($0.old) && !kept.contains($0.new) }
    experiments = Dictionary(changed.map { ($0.old, $0.new) }, uniquingKeysWith: min)
  }

  func newID(of old: ArmID) -> ArmID {
    ArmID(experiment: experiments[old.experiment] ?? old.experiment, arm: newIDs[old]?.arm ?? old.arm)
  }
}

extension Study {
  /// The criteria of the full study, since running a subset is not a change of plans.
  fileprivate var currentCriteria: [String: AnalysisPlan.Criteria] {
    Dictionary(uniqueKeysWithValues: fullExperiments.map { ($0.name, AnalysisPlan.Criteria($0)) })
  }
}
