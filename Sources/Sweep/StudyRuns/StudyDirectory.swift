import Cluster
import Coordination
import Documents
import Files
import Foundation
import Studies
import TrialResults

/// A snapshot of an output directory: the study and the results of its trials. Commands, dashboard and report read
/// it through this type. `StudyWatcher` finds later changes.
package struct StudyDirectory: Sendable {
  package let url: URL
  package let study: Study

  /// The records of the trials that the study reports, ordered by number.
  package let records: [TrialRecord]

  /// The record of each trial number, including the final trials of former winners.
  package let allRecords: [TrialRecord]

  /// The finished trials that are not in `records`, such as the final trials of former winners, or the trials of an arm
  /// without a search before final trials were added. They keep their models, and their rows in the tables.
  let replacedRecords: [TrialRecord]

  package let stored: StoredStudy
  let analysisPlan: AnalysisPlan

  /// - Throws: `HeatsweepError` if the directory contains no study, a damaged one, or one of a newer version.
  package init(_ url: URL) throws {
    self.url = url
    try OutputDirectory(url).check()
    stored = try StoredStudy(directory: url)
    let unrelocated = try Self.study(of: stored.header, in: url)
    let relocation = FileRelocation(near: url)
    study = relocation.relocated(unrelocated)
    analysisPlan = try Self.decode(AnalysisPlan.self, from: stored.sweep.analysisPlan, in: url)
    // The trials are not derived from the study, since the sampler may have changed after they were planned.
    let planned = try stored.decodedTrials()
    let trials = study == unrelocated ? planned : parallelMap(planned.count) { relocation.relocated(planned[$0]) }
    let edits = LaterEdits(in: url)
    allRecords = parallelMap(trials.count) { [study, storedTrials = stored.trials] number in
      edits.applied(to: TrialRecord(trials[number], storedTrials[number], in: study))
    }
    records = study.markingComparedTrials(study.withoutFormerWinners(allRecords).heedingMaskChecks())
    let leftOut = stored.allTrials.dropFirst(trials.count).compactMap { [stored, study] row -> TrialRecord? in
      guard var trial = try? stored.decodedTrial(row) else { return nil }
      trial.number = row.number
      return TrialRecord(relocation.relocated(trial), row, in: study)
    }
    let numbers = Set(records.map(\.trial.number))
    replacedRecords = (allRecords + leftOut).heedingMaskChecks().filter {
      $0.result != nil && !numbers.contains($0.trial.number)
    }
    .map(\.asReplaced)
  }

  package static func containsStudy(_ url: URL) -> Bool {
    // A dangling link counts, so that it is refused instead of being taken for a folder of images.
    (try? FileManager.default.attributesOfItem(atPath: OutputEntry.store.url(in: url).path)) != nil
  }

  /// Returns the progress of a study, without reading its results.
  package static func status(of url: URL) throws -> StudyStatus {
    try StudyStatus(directory: url) { header in
      // A study with custom losses or models cannot be decoded here, but its progress can still be shown.
      (try? decode(Study.self, from: header.resolvedStudy, in: url))?.subset?.description
    }
  }

  /// Returns the study as it was stored.
  /// - Throws: `HeatsweepError` if it names a mitigation, metric or model that this executable does not define.
  static func study(of header: StoreHeader, in directory: URL) throws -> Study {
    let study = try decode(Study.self, from: header.resolvedStudy, in: directory)
    if let model = study.experiments.flatMap(\.alternatives).map(\.model).first(where: \.isUnknown) {
      throw unreadableStudy(in: directory, reason: "unknown model \(model.name)")
    }
    if let reason = study.storedValueError { throw HeatsweepError.invalidStoredValue(reason, in: directory) }
    if let reason = study.searchSpaceError { throw unreadableStudy(in: directory, reason: reason) }
    return study
  }

  private static func decode<Value: Decodable>(_: Value.Type, from data: Data, in directory: URL) throws -> Value {
    do {
      return try JSONDecoder().decode(Value.self, from: data)
    } catch let error as DecodingError {
      throw unreadableStudy(in: directory, reason: error.reason)
    }
  }

  /// Returns the error for a study with another executable's plug-ins. `StoredStudy` has already rejected corrupt
  /// files and newer formats.
  private static func unreadableStudy(in directory: URL, reason: String) -> HeatsweepError {
    let path = directory.appending(path: StudyStore.fileName).path
    return HeatsweepError("\(path): cannot read the study (\(reason)); use the executable that created it")
  }

  /// Returns the new record of a trial that has changed or was added since the directory was read; `nil` if an edit of
  /// the study has given its number to another trial.
  package func record(of changed: StoredTrial) -> TrialRecord? {
    let isAdded = changed.number >= allRecords.count
    guard let trial = isAdded ? try? Trial(changed, in: url) : allRecords[changed.number].trial,
      trial.id == changed.id, study.arm(of: trial) != nil
    else { return nil }
    return TrialRecord(trial, changed, in: study)
  }

  /// Returns the metadata that `StudyRun.writeDatasetMetadata` has stored; empty if all datasets are synthetic.
  /// - Throws: `HeatsweepError` if the study has a custom dataset, and the file is missing or damaged.
  package func storedDatasets() throws -> [DatasetRecord] {
    guard study.experiments.contains(where: { $0.source.customDataset != nil }) else { return [] }
    let file = OutputEntry.datasets.url(in: url)
    let fix = "to write it again, run: heatsweep run \(url.relativePath.shellWord)"
    guard let datasets = try JSONDecoder().decodeIfPresent([DatasetRecord].self, at: file, fix: fix) else {
      throw HeatsweepError("\(file.path): the file is missing; \(fix)")
    }
    guard datasets.allSatisfy({ $0.isValid(in: study) }) else {
      throw HeatsweepError("\(file.path): the file is damaged; \(fix)")
    }
    let all = study.storedCues(in: url)
    return datasets.map { stored in
      guard let found = all[stored.experiment] else { return stored }
      var dataset = stored
      dataset.add(found, named: study.experiments.first { $0.name == stored.experiment }?.ignored)
      return dataset
    }
  }

  /// Returns the path of a trial's weights. The file exists once the trial is trained.
  package func weightsFile(of trial: Trial) -> URL {
    OutputEntry.modelDirectory(ofTrial: trial.id, in: url).appending(path: TrialResult.weightsFileName)
  }

  /// Returns the trial whose ID or number is `name`, as in the columns `trial_id` and `trial` of `results.csv`.
  package func trial(_ name: String) throws -> TrialRecord {
    try trial(name, among: allRecords)
  }

  private func trial(_ name: String, among candidates: [TrialRecord]) throws -> TrialRecord {
    // The IDs of trials get more digits as an arm grows.
    func unpadded(_ id: String) -> String { id.replacing(/-0+(?=\d+(?:\.final\d+)?$)/, with: "-") }

    guard
      let record = candidates.first(where: { unpadded($0.trial.id) == unpadded(name) || "\($0.trial.number)" == name })
    else {
      let hint = SpellingSuggestion.text(for: name, among: records.map(\.trial.id))
      throw HeatsweepError("\(url.path): has no trial '\(name)'; see results.csv for the trials' IDs\(hint)")
    }
    return record
  }

  /// Throws `HeatsweepError` with a suggestion unless a name that the user has typed is one of the valid ones.
  /// - Parameter noun: what the name denotes, such as "arm", for the error message.
  package func requireKnown(_ noun: String, _ name: String, among names: [String]) throws {
    guard !names.contains(name) else { return }
    let message = "\(url.path): has no \(noun) '\(name)'; it has \(Set(names).sorted().joined(separator: ", "))"
    throw HeatsweepError(message + SpellingSuggestion.text(for: name, among: names))
  }

  /// Returns a trial as `trial` does, but also throws `HeatsweepError` if it has no model.
  package func trainedTrial(_ name: String) throws -> TrialRecord {
    let record = try trial(name, among: allRecords + replacedRecords)
    guard record.state == .done else {
      throw HeatsweepError(
        "\(url.path): the trial '\(name)' has no model: \(record.exclusionReason ?? "it is not finished")")
    }
    return record
  }
}

extension DecodingError {
  fileprivate var reason: String {
    switch self {
    case .dataCorrupted(let context), .typeMismatch(_, let context), .valueNotFound(_, let context):
      context.debugDescription
    case .keyNotFound(let key, _): "no key \(key.stringValue)"
    @unknown default: "\(self)"
    }
  }
}
