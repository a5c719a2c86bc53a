import Cluster
import Files
import Studies

/// The error for an edit of a study file that changes the settings of arms with results.
package struct EditConflict: Error {
  private var changes: [SettingChange] = []

  /// The affected arms, of which there is at least one.
  private var arms: [ArmID] = []

  /// - Parameter matching: has at least one conflict.
  /// - Throws: `HeatsweepError` if the cause is an upgrade of heatsweep instead of an edit.
  init(_ matching: TrialMatching, of stored: StoredStudy, to edited: StudyRun) throws {
    let oldFile = try? StudyFile(text: stored.sweep.studyText, name: stored.sweep.name)
    let newFile = try? StudyFile(text: edited.sweep.studyText, name: edited.sweep.name)
    var diff = StudyDiff(datasets: edited.datasets)
    for conflict in matching.conflicts {
      let new = try Trial(payload: conflict.edited.payload)
      // All trials of an arm have the same changes, except for sampled values.
      guard !arms.contains(new.armID) else { continue }
      let old = try Trial(payload: conflict.stored.plan.payload)
      arms.append(new.armID)
      changes = (changes + diff.changes(from: .init(old, in: oldFile), to: .init(new, in: newFile))).uniqued()
    }
    let haveFilesChanged = changes.contains { if case .contents = $0.detail { true } else { false } }
    let isEdited = haveFilesChanged || stored.sweep.studyText != edited.sweep.studyText
    let versions = matching.conflicts.compactMap { TrialOrigin(result: $0.stored.result)?.trainingVersion }
    guard isEdited || versions.allSatisfy({ $0 == TrainingVersion.current }) else {
      throw HeatsweepError(
        """
        \(edited.directory.path): \(problem). They are from a version of heatsweep with other defaults; choose another \
        directory with --output, or resume the stored study: heatsweep run \(edited.directory.relativePath.shellWord)
        """)
    }
  }

  package var message: String { "\(problem); \(advice)" }

  package var changeList: String { changes.map(\.description).joined(separator: ", ") }

  private var problem: String {
    let first = "arm `\(arms[0].arm)` of experiment `\(arms[0].experiment)`"
    let subject = arms.count == 1 ? "\(first) has" : "\(first) and \(arms.count - 1) more have"
    return "\(subject) results with other settings: \(changeList)"
  }

  /// A new name helps only if the other arms stay valid, which they do not with another seed or other images.
  private var advice: String {
    let fields = changes.map(\.field)
    if fields.contains("seed") {
      return "restore the \(changes.count == 1 ? "seed" : "settings"), or choose another directory with --output"
    }
    if fields.contains("data") {
      return "to train on the images as they are now, choose another directory with --output"
    }
    let renaming = arms.count == 1 ? "give the arm a new name" : "give the arms new names"
    return "restore the settings, or \(renaming) to train them beside the old results"
  }
}
