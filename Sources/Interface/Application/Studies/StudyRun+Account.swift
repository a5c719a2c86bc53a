import DatasetSources
import Datasets
import Documents
import Foundation
import Images
import Report
import Studies
import StudyRuns
import TrialResults

/// The text with which `heatsweep check` and `heatsweep run` begin.
extension StudyRun {
  /// Returns the account of each dataset, and the warnings about them.
  /// - Parameter records: the datasets of the study.
  func accountLines(_ records: [DatasetRecord]) -> [String] {
    let serious = records.warnings.filter(\.warning.canOverturnConclusion)
    let saidByWarnings = serious.map(\.warning.text) + serious.compactMap(\.warning.repeatedText)
    let accounts = study.experimentsByBaseName.map { account(of: $0, besides: saidByWarnings) }
    let said = Set(accounts.flatMap(\.omissions) + saidByWarnings)
    let notes = records.warnings.filter { !said.contains($0.warning.text) }
    let warnings = serious.map(study.text)
    return accounts.flatMap(\.lines) + study.lines(forNotes: notes, in: file).map { "  \($0)" }
      + warnings.map { "warning: \($0)" }
  }

  /// - Parameters:
  ///   - experiments: the experiment of a dataset, or those of its labels.
  ///   - serious: the texts of the warnings that follow, and of the omissions that they quote.
  /// - Returns: the lines, and the sentences on what is left out, which need not be repeated as notes.
  private func account(
    of experiments: [Experiment], besides serious: [String]
  ) -> (lines: [String], omissions: [String]) {
    guard let dataset = experiments[0].source.customDataset,
      let images = try?
        (file == nil
        ? dataset.load(from: datasets) : datasets.dataset(dataset.settingsAsRead, seed: dataset.seed) { _ in })
    else { return ([], []) }
    let rows = images.account.rows + columnRows(of: images) + experiments[0].choiceRows
    let table = TextTable(rows.map { ["  \($0.topic)", $0.text] }, textColumns: 2)
    let omissions = images.account.omissions.filter { !serious.contains($0) }
    let sentences =
      omissions + images.labelSummaries.filter(\.isFinding).compactMap(\.omissionSentence)
    let title = "Dataset \(experiments[0].baseName): \(images.account.size)"
    return ([title] + table.lines + sentences.map { "  \($0)" }, images.account.omissions + sentences)
  }

  private func columnRows(of images: PreparedDataset) -> [DatasetAccount.Row] {
    let screening = images.summary.screening
    let labels = images.labelSummaries.filter(\.isFinding).map(\.name)
    let screened = screening.columns.filter { !$0.isDismissed && $0.kind != .property }.map(\.name)
      .filter { $0 != screening.group }
    let columns = (screening.columns.filter(\.isDismissed).map(\.name) + screening.unscreened).filter {
      !labels.contains($0) && !images.account.otherUses.contains($0)
    }
    let otherLabels = images.labelSummaries.map(\.name).filter {
      !labels.contains($0) && !screening.hasColumn(named: $0)
    }
    let ungroupedCount = images.group?.texts.count { $0 == ImageColumn.unknown } ?? 0
    let ungrouped = ungroupedCount > 0 ? ", unknown for \(ungroupedCount.counted("image"))" : ""
    let lists = [
      ("group", "", screening.group.map { [$0 + ungrouped] } ?? []), ("screened", "", screened),
      ("not used", "columns: ", columns),
      ("not used", "labels: ", otherLabels),
    ]
    return lists.filter { !$2.isEmpty }.map {
      DatasetAccount.Row($0, $1 + $2.shortList(maxCount: 6))
    }
  }
}

extension Experiment {
  /// The settings that follow from what the images are.
  fileprivate var choiceRows: [DatasetAccount.Row] {
    let format = source.format
    let positive =
      source.lacksPositiveClass
      ? "not stated: reports name the recall of each class" : format.classes[format.positiveClass]
    let texts: KeyValuePairs<String, String?> = [
      "positive": source.label == nil && format.classes.count == 2 ? positive : nil,
      "region": source.region.text
        + (source.customDataset?.statedRegion == nil && source.region != .attention
          ? "; \(RegionSource.defaultRule)" : ""),
      "patient_input": format.patients.isRequired
        ? alternatives.map(\.patientInput.rawValue).uniqued().list("or") : nil,
      "recommended": alternatives.recommendations.list("or"),
    ]
    return texts.compactMap { topic, text in text.flatMap { $0.isEmpty ? nil : DatasetAccount.Row(topic, $0) } }
  }
}
