import Cluster
import Documents
import Files
import Foundation
import Studies

/// The error for an edit of a study file that changes the settings of arms with results.
package struct EditConflict: Error {
  /// The changes of all affected arms together.
  let changes: [SettingChange]

  /// The first arm whose results have the old settings.
  let firstArm: ArmID

  let otherArmCount: Int

  /// The name of the first arm's experiment in the study file, and its number of folds.
  var dataset: (name: String, foldCount: Int?)?

  package var message: String { "\(problem); \(hint)" }

  package var changeList: String { changes.map(\.description).joined(separator: ", ") }

  /// Returns a period and a sentence on how to keep images in their splits; empty unless the dataset has changed.
  /// - Parameter results: the output directory of the earlier run.
  package func splitAdvice(results: URL) -> String {
    guard let dataset, changes.contains(where: { $0.isDataset && $0.isFileContentChange }) else { return "" }
    let path = OutputEntry.splitTable(of: dataset.name, in: results).relativePath
    guard FileManager.default.fileExists(atPath: path) else { return "" }
    let field =
      "split: {\(dataset.foldCount.map { "folds: \($0), " } ?? "")table: \(YAMLText.scalar(URL(filePath: path).path))}"
    return ". To keep the earlier images in their splits, set `\(field)` in `data`"
  }

  var problem: String {
    let first = "arm `\(firstArm.arm)` of experiment `\(firstArm.experiment)`"
    let subject = otherArmCount == 0 ? "\(first) has" : "\(first) and \(otherArmCount) more have"
    return "\(subject) results with other settings: \(changeList)"
  }

  /// The suggested remedy. Renaming an arm does not help if the seed or the images have changed, which all arms share.
  private var hint: String {
    if changes.contains(where: \.isSeed) {
      return "restore the \(changes.count == 1 ? "seed" : "settings"), or choose another directory with --output"
    }
    if changes.contains(where: \.isDataset) {
      return "to train on the images as they are now, choose another directory with --output"
    }
    let renaming = otherArmCount == 0 ? "give the arm a new name" : "give the arms new names"
    let hint = "restore the settings, or \(renaming) to train them beside the old results"
    guard changes.contains(where: \.changesSearchSpace) else { return hint }
    return "\(hint). A search can change its ranges and choices if it is the only arm, and its other settings stay"
  }
}

extension TrialMatching {
  /// Throws an `EditConflict` if trials with results now have different settings, or `HeatsweepError` if the cause
  /// is an upgrade of heatsweep instead of an edit.
  func requireNoConflicts(between stored: StoredStudy, and edited: StudyRun) throws {
    guard let conflict = try editConflict(between: stored, and: edited) else { return }
    let areFilesEdited = conflict.changes.contains(where: \.isFileContentChange)
    let isEdited = stored.sweep.studyText != edited.sweep.studyText || areFilesEdited
    let versions = conflicts.compactMap { TrialProvenance(result: $0.stored.result)?.trainingVersion }
    if isEdited || versions.allSatisfy({ $0 == TrainingVersion.current }) { throw conflict }
    throw HeatsweepError(
      """
      \(edited.directory.path): \(conflict.problem). These results are from a version of heatsweep with other \
      defaults; choose another directory with --output, or resume the stored study: heatsweep run \
      \(edited.directory.relativePath.shellWord)
      """)
  }

  private func editConflict(between stored: StoredStudy, and edited: StudyRun) throws -> EditConflict? {
    guard !conflicts.isEmpty else { return nil }
    let oldFile = try? StudyFile(text: stored.sweep.studyText, name: stored.sweep.name)
    let newFile = try? StudyFile(text: edited.sweep.studyText, name: edited.sweep.name)
    var diff = StudyDiff(datasets: edited.datasets)
    var arms: [ArmID] = []
    var changes: [SettingChange] = []
    for replacement in conflicts {
      let new = try Trial(payload: replacement.edited.payload)
      // All trials of an arm have the same changes, except for sampled values.
      guard !arms.contains(new.armID) else { continue }
      let old = try Trial(payload: replacement.stored.plan.payload)
      arms.append(new.armID)
      changes += diff.changes(from: .init(old, in: oldFile), to: .init(new, in: newFile))
    }
    let experiment = try Trial(payload: conflicts[0].stored.plan.payload).experiment
    return EditConflict(
      changes: changes.uniqued(), firstArm: arms[0], otherArmCount: arms.count - 1,
      dataset: (experiment.baseName, experiment.source.foldCount))
  }
}
