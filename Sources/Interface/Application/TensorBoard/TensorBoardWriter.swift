import Cluster
import Coordination
import Files
import Foundation
import Report
import Studies
import StudyRuns
import TensorBoard
import TrialResults

/// Writes TensorBoard event files: a subdirectory per trial. Only adds events that the files do not contain yet.
package struct TensorBoardWriter {
  package let url: URL
  private let directory: StudyDirectory
  private let warn: (String) -> Void

  /// The settings that differ between trials, which are logged as additional hyperparameters.
  private let varyingSettings: [SettingColumn]

  private let datasets: [DatasetRecord]

  /// The latest record of each trial, by `Trial.roundID` and by number.
  private var rounds: [[String]: [Int: TrialRecord]]

  private var trialsWithWarnings: Set<Int> = []

  /// Returns the observer that writes the files while a study runs. Errors become warnings, and do not stop the study.
  static func observer(of directory: URL) -> ThreadedStudyObserver {
    ThreadedStudyObserver(directory: directory) { _, notify in
      let warn = { (line: String) in notify("warning: TensorBoard: \(line)") }
      do {
        var writer = try TensorBoardWriter(of: StudyDirectory(directory), warn: warn)
        return { changes, _ in writer.update(changes) }
      } catch {
        warn("\(error)")
        return nil
      }
    }
  }

  /// Creates the writer and its directory.
  /// - Parameter url: the subdirectory `tensorboard` of the output directory by default.
  package init(of results: StudyDirectory, at url: URL? = nil, warn: @escaping (String) -> Void) throws {
    self.warn = warn
    self.url = url ?? OutputEntry.tensorboard.url(in: results.url)
    directory = results
    datasets = try results.storedDatasets()
    rounds = Dictionary(grouping: results.records, by: \.trial.roundID).mapValues { records in
      Dictionary(uniqueKeysWithValues: records.map { ($0.trial.number, $0) })
    }
    varyingSettings = SettingColumn.varying(among: results.records.map(\.trial))
    try self.url.makeDirectory(depth: url == nil ? 1 : 0)
  }

  /// Writes the results of a finished trial, or the finished epochs of a pending one, which may be running.
  package func write(_ record: TrialRecord) throws {
    // The weights file is written just before a trial ends, so its modification time is about the end of the trial.
    let attributes = try? FileManager.default.attributesOfItem(atPath: directory.weightsFile(of: record.trial).path)
    let time = attributes?[.modificationDate] as? Date ?? .now
    switch record.state {
    // A failed trial can be retried, so its run stays open: TensorBoard cannot reopen a finished one.
    case .pending, .failed, .cancelled, .unreadable: try writeEpochs(of: record, at: time)
    case .done, .diverged, .pruned: try writeResult(of: record, at: time)
    }
  }

  /// Writes the trials whose state has changed, or that have finished an epoch.
  private mutating func update(_ changes: [StoredTrial]) {
    // A retried trial is written when it has its new result, since TensorBoard cannot reopen a finished run.
    let changed = changes.filter { !$0.isOutdated }.compactMap(directory.record(of:))
    for record in changed { rounds[record.trial.roundID, default: [:]][record.trial.number] = record }
    let ended = changed.filter { $0.state != .pending }.map(\.trial.roundID).uniqued()
    let waiting = ended.flatMap { rounds[$0, default: [:]].values.filter { $0.state == .done } }
    for record in (changed + waiting).uniqued(by: \.trial.number) {
      do {
        try write(record)
      } catch {
        if trialsWithWarnings.insert(record.trial.number).inserted { warn("\(error)") }
      }
    }
  }

  private func writeEpochs(of record: TrialRecord, at time: Date) throws {
    guard !record.epochs.isEmpty else { return }
    let trial = record.trial
    let writer = try SummaryWriter(directory: url.appending(path: trial.id), startTime: time)
    try writer.addHyperparameters(of: trial, adding: varyingSettings, at: time)
    try writer.add(record.epochs, from: time, to: time)
  }

  private func writeResult(of record: TrialRecord, at end: Date) throws {
    guard let result = record.result else { return }
    let start = end - (result.trainingSeconds + result.evaluationSeconds)
    let writer = try SummaryWriter(directory: url.appending(path: record.trial.id), startTime: start)
    guard !writer.hasEnded else { return }
    try writer.addHyperparameters(of: record.trial, adding: varyingSettings, at: start)
    try writer.add(result.epochs, from: start, to: end)
    // Test metrics and heatmaps have the step of the last epoch.
    let step = result.epochs.count
    // The run stays open until the metrics that are pooled over the folds are known.
    let round = Array(rounds[record.trial.roundID, default: [:]].values)
    let isWaiting = result.test != nil && round.contains { $0.state == .pending }
    let metrics = record.tensorBoardMetrics(in: OutcomeTable(round, datasets: datasets), withPooled: !isWaiting)
      .filter { writer.lastSteps[$0.tag] == nil }
    if !metrics.isEmpty { try writer.addScalars(metrics, step: step, wallTime: end) }
    for map in heatmaps(of: record) {
      let tag = "heatmap/\(map.className)"
      guard writer.lastSteps[tag] == nil else { continue }
      try writer.addImage(
        tag, step: step, wallTime: end, png: map.png, width: map.format.width, height: map.format.height)
    }
    if !isWaiting { try writer.finish(record.state == .diverged ? .failure : .success, wallTime: end) }
  }

  private func heatmaps(of record: TrialRecord) -> [ClassHeatmap] {
    guard record.result?.test != nil else { return [] }
    do {
      return try ClassHeatmap.all(of: record, in: OutputEntry.models.url(in: directory.url))
    } catch {
      warn("no heatmaps of \(record.trial.id): \(error)")
      return []
    }
  }
}

extension SummaryWriter {
  fileprivate func addHyperparameters(of trial: Trial, adding settings: [SettingColumn], at time: Date) throws {
    guard !hasHyperparameters else { return }
    let hyperparameters = trial.tensorBoardHyperparameters(adding: settings).map { ($0.name, $0.value) }
    try addHyperparameters(Dictionary(uniqueKeysWithValues: hyperparameters), wallTime: time)
  }

  /// Writes the metrics of all epochs. Results do not contain the times of epochs, so the epochs are spread evenly
  /// between `start` and `end`.
  fileprivate func add(_ epochs: [EpochResult], from start: Date, to end: Date) throws {
    let length = end.timeIntervalSince(start)
    for (index, epoch) in epochs.enumerated() {
      // Continues after the last epoch that the file contains.
      let scalars = epoch.tensorBoardScalars
      guard let tag = scalars.first?.tag, lastSteps[tag, default: 0] <= index else { continue }
      let time = start + length * Double(index + 1) / Double(epochs.count)
      try addScalars(scalars, step: index + 1, wallTime: time)
    }
  }
}
