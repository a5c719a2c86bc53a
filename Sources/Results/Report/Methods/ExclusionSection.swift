import Studies
import TrialResults

/// The section that lists all excluded trials, so that no exclusion goes unnoticed.
struct ExclusionSection {
  let records: [TrialRecord]

  var section: Section {
    let table = Table(
      caption: "Trials that are excluded from all comparisons.",
      columns: [
        .text("trial"), .number("learning rate"), .text("outcome"),
        .number("validation accuracy", "after the tested epoch, or the last one"), .text("reason"),
      ],
      rows: records.excluded().map { record in
        // A worker's error message may contain file names that identify patients.
        let mayNameFiles = record.state == .failed && record.trial.experiment.source.customDataset != nil
        let reason = mayNameFiles ? "see: heatsweep logs DIRECTORY \(record.trial.id)" : record.exclusionReason ?? ""
        let learningRate = Hyperparameter.learningRate.value(of: record.trial)
        return [
          record.trial.id, learningRate.map { NumberText.scientific($0) } ?? "–",
          record.state == .done ? "below accuracy threshold" : record.state.rawValue,
          NumberText.percent(record.result?.selectedEpoch?.validationAccuracy),
          // Keeps the end of a long log, which has the last error.
          reason.count <= 600 ? reason : "… " + reason.suffix(600),
        ].map { RichText($0) }
      })
    return Section(id: "exclusions", title: "Excluded trials", style: .expandedInPrint, blocks: [.table(table)])
  }
}
