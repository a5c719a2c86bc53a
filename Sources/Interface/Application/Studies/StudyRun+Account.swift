import DatasetSources
import Datasets
import Documents
import Foundation
import Report
import Studies
import StudyRuns
import TrialResults

/// The text with which `heatsweep check` and `heatsweep run` begin.
extension StudyRun {
  /// The topic of the row that is a guess if the study file guesses a subject; see `GuessedField.subjects`.
  private static let topicsBySubject = [
    "patient": "patient", "patients": "patient", "label": "classes", "labels": "labels", "label_values": "values",
    "positive": "positive", "masks": "masks", "mask": "masks", "annotations": "masks", "split": "split",
  ]

  /// The account of one dataset.
  private struct Account {
    var lines: [String] = []

    /// The sentences on what is left out, which need not be repeated as notes.
    var omissions: [String] = []

    var warnings: [String] = []
  }

  /// Returns the account of each dataset, and the warnings about them.
  /// - Parameter records: the datasets of the study.
  func accountLines(_ records: [DatasetRecord]) -> [String] {
    let serious = records.warnings.filter(\.warning.canOverturnConclusion)
    let saidByWarnings = serious.map(\.warning.text) + serious.compactMap(\.warning.repeatedText)
    let accounts = study.experimentsByBaseName.map { account(of: $0, besides: saidByWarnings) }
    let said = Set(accounts.flatMap(\.omissions) + saidByWarnings)
    let notes = records.warnings.filter { !said.contains($0.warning.text) }
    let warnings = accounts.flatMap(\.warnings) + serious.map(study.text)
    return accounts.flatMap(\.lines) + study.lines(forNotes: notes, in: file).map { "  \($0)" }
      + warnings.map { "warning: \($0)" }
  }

  /// - Parameters:
  ///   - experiments: the experiment of a dataset, or those of its labels.
  ///   - serious: the texts of the warnings that follow, and of the omissions that they quote.
  private func account(of experiments: [Experiment], besides serious: [String]) -> Account {
    guard let dataset = experiments[0].source.customDataset,
      let images = try?
        (file == nil ? dataset.load(from: datasets) : datasets.dataset(dataset.settings, seed: dataset.seed) { _ in })
    else { return Account() }
    let unused = folders(of: dataset).map { UnusedLabelFiles(in: $0, study: study) }
    let guesses = GuessedField.all(in: sweep.studyText).flatMap(\.subjects).compactMap { Self.topicsBySubject[$0] }
    var rows =
      images.account.rows + columnRows(of: images, unusedFiles: unused.flatMap(\.files)) + experiments[0].choiceRows
    for (index, row) in rows.enumerated() where guesses.contains(row.topic) {
      rows[index].isGuess = true
    }
    let table = TextTable(rows.map { ["  \($0.topic)", $0.text + ($0.isGuess ? "  (a guess)" : "")] }, textColumns: 2)
    let hint = rows.contains(where: \.isGuess) ? ["To change a guess, edit \(file ?? "the study file")."] : []
    let omissions = images.account.omissions.filter { !serious.contains($0) }
    let sentences =
      omissions + images.labelSummaries.filter(\.isFinding).compactMap(\.omissionSentence) + hint
    let title = "Dataset \(experiments[0].baseName): \(images.account.size)"
    return Account(
      lines: [title] + table.lines + sentences.map { "  \($0)" }, omissions: images.account.omissions + sentences,
      warnings: warnings(about: unused, of: dataset))
  }

  private func columnRows(of images: PreparedDataset, unusedFiles: [String]) -> [DatasetAccount.Row] {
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
    let lists = [
      ("group", "", [screening.group].compactMap(\.self)), ("screened", "", screened),
      ("not used", "columns: ", columns),
      ("not used", "labels: ", otherLabels), ("not used", "files: ", unusedFiles),
    ]
    return lists.filter { !$2.isEmpty }.map {
      DatasetAccount.Row($0, $1 + $2.shortList(maxCount: $1 == "files: " ? 3 : 6))
    }
  }

  /// Warns of masks beside the images of a dataset that has none, and of tables beside those of one that uses none.
  private func warnings(about unused: [UnusedLabelFiles], of dataset: CustomDataset) -> [String] {
    let settings = dataset.settings
    let lacksMasks = dataset.format.segments.isEmpty && dataset.format.backgroundClass == nil
    let lines =
      lacksMasks ? settings.linesForUnusedMasks(searchesAnnotations: unused.contains { !$0.files.isEmpty }) : []
    let fix = "To use them, add \(lines.map { "`\($0)`" }.list("or")) to `data`; otherwise, set `masks: none`"
    let hasOtherMasks = !lines.isEmpty || !lacksMasks || settings.maskSearch == .disabled
    let ofLabels = unused.filter { files in
      settings.source.layout?.table == nil
        && !(hasOtherMasks && files.files.allSatisfy(AnnotationFiles.hasAnnotationExtension))
    }
    return (lines.isEmpty ? [] : ["The masks or annotations beside the images are not used. \(fix)"])
      + ofLabels.compactMap(\.note)
  }

  /// Returns the folders whose files belong to a dataset.
  private func folders(of dataset: CustomDataset) -> [URL] {
    guard let layout = dataset.settings.source.layout, let file else { return [] }
    // The folder of a study file may contain a whole project.
    return (URL(filePath: file).isWithin(layout.root) ? layout.imageFolders : [layout.root]).map { URL(filePath: $0) }
  }
}

extension Experiment {
  /// The settings that follow from what the images are.
  fileprivate var choiceRows: [DatasetAccount.Row] {
    let format = source.format
    let texts: KeyValuePairs<String, String?> = [
      "positive": source.label == nil && format.classes.count == 2 ? format.classes[format.positiveClass] : nil,
      "swap_test": source.subject.map { subject in
        let policy = evaluation.swapTest.resolved(for: subject)
        return policy.rawValue
          + (policy == EvaluationPlan.SwapPolicy.auto.resolved(for: subject) ? ", since \(subject.text)" : "")
      },
      "patient_input": format.patients.isRequired
        ? alternatives.map(\.patientInput.rawValue).uniqued().list("or") : nil,
      "recommended": alternatives.recommendations.list("or"),
    ]
    return texts.compactMap { topic, text in text.flatMap { $0.isEmpty ? nil : DatasetAccount.Row(topic, $0) } }
  }
}
