import Files
import Foundation
import Search

/// The inputs and decisions of a study's samplers and pruners: the file `search.json`.
package struct SearchState: Codable, Equatable, Sendable {
  package static let fileName = "search.json"

  /// The end of a configuration's training, which is the same for all its folds.
  package enum Ending: Codable, Equatable, Sendable {
    /// The trials stop after this epoch.
    case pruned(epoch: Int)

    /// One of the trials has been trained to the end, so that none is pruned.
    case completed
  }

  package struct Entry: Codable, Equatable, Sendable {
    /// The values that the sampler has chosen; `nil` before it has, and unless `Trial.hasDeferredValues`.
    package var values: SettingValues?

    /// See `Trial.winnerRound`.
    package var winnerRound: Int?

    /// The values of the objective that the trial has reported, by epoch.
    package var reports: [Int: Double] = [:]

    /// The decision of the pruner; `nil` while the trial may still be pruned.
    package var ending: Ending?
  }

  /// The entries by trial ID.
  package var trials: [String: Entry] = [:]

  /// Reads the state in an output directory, which is empty if there is no file.
  /// - Throws: `HeatsweepError` if the file is damaged.
  package init(in directory: URL) throws {
    let file = directory.appending(path: Self.fileName)
    if let stored = try JSONDecoder().decodeIfPresent(Self.self, at: file, fix: "delete it to restart the search") {
      self = stored
    }
  }

  package func write(to directory: URL) throws {
    try DurableFile.write(try JSONEncoder.stable.encode(self), to: directory.appending(path: Self.fileName).path)
  }

  subscript(trialID: String) -> Entry {
    get { trials[trialID] ?? Entry() }
    set { trials[trialID] = newValue }
  }

  /// Returns the entry of a trial, completed by its result. A trial that was renamed has nothing else.
  func entry(of record: TrialRecord) -> Entry {
    var entry = self[record.trial.id]
    guard let result = record.result else { return entry }
    entry.values = entry.values ?? result.sampledValues
    if let first = record.trial.arm.firstPrunableEpoch {
      let values = result.epochs.map { $0.pruningValue(in: record.trial.experiment) }
      let reports = zip(1..., values).dropFirst(first - 1)
      entry.reports.merge(reports) { reported, _ in reported }
    }
    if entry.ending == nil, result.divergence == nil {
      entry.ending = result.isPruned ? .pruned(epoch: result.epochs.count) : .completed
    }
    return entry
  }
}
