import DatasetSources
import Search
import Studies

/// The `columns` of each experiment of a stored study, and its trials that have a result, for the Python package.
package struct StudyDescription: Encodable {
  private struct TrialDescription: Encodable {
    let id: String

    /// Identifies the trial and its result. Unlike the ID, it stays the same if the study grows.
    let key: String

    let settings: SettingValues
  }

  private let columns: [[String: String]]
  private let trials: [TrialDescription]

  package init(_ directory: StudyDirectory) {
    columns = directory.study.experiments.map { $0.source.customDataset?.settings.source.layout?.table?.columns ?? [:] }
    trials = directory.records.map(\.trial).compactMap { trial in
      let stored = directory.stored.trials[trial.number]
      guard let digest = stored.resultDigest else { return nil }
      let identity = stored.formerIdentity ?? trial.identity
      let settings = SettingColumn.all.compactMap { column in column.value(in: trial).map { (column.field, $0) } }
      return TrialDescription(
        id: trial.id, key: [trial.experiment.name, trial.armBaseName, identity, digest].joined(separator: " "),
        settings: Dictionary(settings) { first, _ in first })
    }
  }
}
