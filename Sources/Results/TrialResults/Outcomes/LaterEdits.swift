import Evaluation

/// What stored models did on the edits that they took after their trials had ended. A model that is trained again
/// takes them anew.
package struct LaterEdits: Codable, Sendable {
  private struct Entry: Codable {
    var versions: [String: EditedPredictions] = [:]
    var obstacles: [String: Edit.Obstacle] = [:]

    /// The last finished stage, by `Edit.Step.name`.
    var stages: [String: Edit.Stage] = [:]
  }

  /// The entries by `TrialRecord.modelKey`.
  private var entries: [String: Entry] = [:]

  package init() {}

  /// Adds the result of a step, unless it is there already, as when a GPU has run out of memory and begins again.
  package mutating func add(_ result: EditResult, of step: Edit.Step, to record: TrialRecord) {
    guard let key = record.modelKey, lacks(step, for: record) else { return }
    entries[key, default: Entry()].versions.merge(result.versions) { $0.followed(by: $1) }
    entries[key]?.obstacles[step.edit] = result.obstacle
    entries[key]?.stages[step.name] = step.stage
  }

  /// Forgets the edits of some cues for the models of an experiment.
  package mutating func remove(_ cues: [Cue], of experiment: String) {
    for key in entries.keys where key.hasPrefix("\(experiment) ") {
      for name in cues.flatMap(\.steps).flatMap({ [$0.name, $0.control] }) {
        entries[key]?.versions[name] = nil
        entries[key]?.stages[name] = nil
      }
    }
  }

  /// Returns whether a step is the next one of its edit for a model.
  package func lacks(_ step: Edit.Step, for record: TrialRecord) -> Bool {
    lastStage(of: step, for: record) == (step.stage == .first ? nil : .first)
  }

  /// Returns the last stage that a model has taken of a step's edit; `nil` for none.
  package func lastStage(of step: Edit.Step, for record: TrialRecord) -> Edit.Stage? {
    record.modelKey.flatMap { entries[$0]?.stages[step.name] }
  }

  /// Returns a record with its later edits, unless these are damaged.
  package func applied(to record: TrialRecord) -> TrialRecord {
    guard let entry = record.modelKey.flatMap({ entries[$0] }) else { return record }
    var edited = record
    edited.result?.test?.versions.merge(entry.versions) { own, _ in own }
    edited.result?.test?.obstacles.merge(entry.obstacles) { own, _ in own }
    return edited.result?.valueError(in: record.trial.experiment) == nil ? edited : record
  }
}

extension TrialRecord {
  /// Identifies a model and its test images; `nil` if it has no digest, as in heatsweep 3.0.
  package var modelKey: String? { result?.modelDigest.map { "\(trial.experiment.name) \(trial.fold ?? 0) \($0)" } }
}
