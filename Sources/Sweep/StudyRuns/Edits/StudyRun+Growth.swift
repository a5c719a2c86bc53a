import Cluster
import Documents
import Files
import Foundation
import Studies

extension StudyRun {
  /// Throws `HeatsweepError` unless the study is new, unchanged, or has only grown since its last run. The error names
  /// the changed fields. It changes nothing in the output directory.
  package func requireOnlyGrowth() throws {
    guard file != nil, StudyDirectory.containsStudy(directory) else { return }
    let header = try StoreHeader(directory: directory)
    try header.removedFeatures.requireNone()
    var stored = try StudyDirectory.study(of: header, in: directory)
    stored.external = stored.external.map(FileRelocation(near: directory).relocated)
    let violations = StudyGrowth(from: stored, to: study).violations
    guard !violations.isEmpty else { return }
    let old = WrittenStudy(text: header.studyText)
    let new = WrittenStudy(text: sweep.studyText)
    // An edit may change the defaults of other fields and the splits, which are not worth mentioning then.
    var changes = violations.flatMap { violation in
      guard case .described(let text) = violation.kind else { return new.edits(of: violation, since: old) }
      return ["\(violation.field) (\(text))"]
    }
    let isExternal = violations.contains { $0.field == "external" }
    var advice = isExternal ? ". To add a test set, run: heatsweep test \(directory.relativePath.shellWord) FOLDER" : ""
    if changes.isEmpty, let (before, after) = violations.lazy.compactMap(\.changedDataset).first {
      changes = ["data (\(imageChanges(from: before, to: after)))"]
      advice = splitAdvice(for: before)
    }
    guard changes.isEmpty else {
      throw HeatsweepError(
        """
        \(directory.path): a study can only grow, but it has other changes: \
        \(changes.uniqued().joined(separator: ", ")); undo them, or choose another directory with --output\(advice)
        """)
    }
    throw HeatsweepError(
      """
      \(directory.path): its results are from a version of heatsweep with other defaults of \
      \(violations.map(\.field).uniqued().list("and")); choose another directory with --output, or resume the stored \
      study: heatsweep run \(directory.relativePath.shellWord)
      """)
  }

  /// Returns how many images have changed in which way, with examples.
  private func imageChanges(from old: Experiment, to new: Experiment) -> String {
    let files = [old, new].compactMap(\.source.customDataset)
    let name = new.source.customDataset?.settings.name ?? new.name
    // The old images may have been evicted from the cache.
    let sets = files.compactMap { datasets.dataset(digest: $0.fileDigest)?.sets }
    guard sets.count == 2 else { return "the images, labels, masks or splits in \(name) have changed" }
    let differences = sets[1].differences(from: sets[0]).joined(separator: "; ")
    return differences.isEmpty ? "the names, patients, groups or splits in \(name) have changed" : differences
  }

  /// Returns a period and a sentence on how to keep images in their splits; empty if they were not stored.
  private func splitAdvice(for experiment: Experiment) -> String {
    let path = OutputEntry.splitTable(of: experiment.baseName, in: directory).path
    guard FileManager.default.fileExists(atPath: path) else { return "" }
    let folds = experiment.source.foldCount.map { "folds: \($0), " } ?? ""
    return
      ". To keep the earlier images in their splits, set `split: {\(folds)table: \(YAMLText.scalar(path))}` in `data`"
  }
}

extension StudyGrowth.Violation {
  fileprivate var changedDataset: (old: Experiment, new: Experiment)? {
    if case .dataset(let old, let new) = kind { (old, new) } else { nil }
  }
}
