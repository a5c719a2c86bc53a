import Cluster
import Coordination
import Documents
import Foundation
import Logging
import Mitigations
import Report
import Studies
import StudyRuns
import Synchronization
import TensorBoard
import Training
import TrialResults

/// A subdirectory per trial, and the hyperparameter table in the directory itself. Only adds events that the files do
/// not contain yet.
package struct TensorBoardDirectory {
  package let url: URL
  private let results: StudyDirectory

  /// The settings that vary in the study.
  private let settings: [SettingColumn]

  /// The checkpoint whose epochs were written last, by the ID of each running trial.
  private var latestCheckpoints: [String: URL] = [:]

  /// - Parameter url: the subdirectory `tensorboard` of the output directory by default.
  package init(of results: StudyDirectory, at url: URL? = nil) throws {
    self.url = url ?? results.url.appending(path: "tensorboard")
    self.results = results
    // All trials have hyperparameters with the same names, in the same order.
    let settings = SettingColumn.varying(among: results.records.map(\.trial))
    self.settings = settings
    let hyperparameters = results.records.map { $0.trial.tensorBoardHyperparameters(adding: settings) }
    let columns = (hyperparameters.first ?? []).enumerated().map { column, hyperparameter in
      (name: hyperparameter.name, values: hyperparameters.map { $0[column].value }.uniqued())
    }
    try SummaryWriter(directory: self.url, startTime: .now).addExperiment(
      name: results.study.name, hyperparameters: columns,
      metrics: ["accuracy/validation"] + results.study.tensorBoardMetricTags, wallTime: .now)
  }

  /// Writes the results of a finished trial, or the finished epochs of a running one. Returns warnings about missing
  /// heatmaps.
  package mutating func write(_ record: TrialRecord) throws -> [String] {
    // The weights file is written just before a trial ends, so its modification time is about the end of the trial.
    let attributes = try? FileManager.default.attributesOfItem(atPath: results.weightsFile(of: record.trial).path)
    let time = attributes?[.modificationDate] as? Date ?? .now
    switch record.state {
    case .pending: try writeEpochs(of: record.trial, at: time)
    // A failed trial can be retried, but TensorBoard cannot reopen a finished run.
    case .failed, .cancelled, .unreadable: break
    case .done, .diverged, .pruned: return try writeResult(record, at: time)
    }
    return []
  }

  private mutating func writeEpochs(of trial: Trial, at time: Date) throws {
    guard let latest = Checkpoints(directory: results.modelsDirectory.appending(path: trial.id)).all.first,
      latestCheckpoints[trial.id] != latest.url
    else { return }
    latestCheckpoints[trial.id] = latest.url
    // The checkpoint may be damaged, or deleted in the meantime.
    guard let epochs = try? latest.epochs(), !epochs.isEmpty else { return }
    let writer = try SummaryWriter(directory: url.appending(path: trial.id), startTime: time)
    // Hyperparameters chosen by a search are only stored in the result.
    if !trial.awaitsSampler { try writer.addHyperparameters(of: trial, settings, at: time) }
    try writer.add(epochs, from: time, to: time)
  }

  private mutating func writeResult(_ record: TrialRecord, at end: Date) throws -> [String] {
    let seconds: Double = record.result.map { $0.trainingSeconds + $0.evaluationSeconds } ?? 0
    let start = end - seconds
    let writer = try SummaryWriter(directory: url.appending(path: record.trial.id), startTime: start)
    guard !writer.hasEnded else { return [] }
    try writer.addHyperparameters(of: record.trial, settings, at: start)
    try writer.add(record.result?.epochs ?? [], from: start, to: end)
    var warnings: [String] = []
    var maps: [ClassHeatmap] = []
    do {
      if record.result?.test != nil { maps = try ClassHeatmap.all(of: record, in: results.modelsDirectory) }
    } catch {
      warnings.append("no heatmaps of \(record.trial.id): \(error)")
    }
    // Test metrics and heatmaps have the step of the last epoch.
    let step = record.result?.epochs.count ?? 0
    let metrics = record.tensorBoardMetrics
    if let tag = metrics.first?.tag, writer.lastSteps[tag] == nil {
      try writer.addScalars(metrics, step: step, wallTime: end)
    }
    for map in maps where writer.lastSteps["heatmap/\(map.className)"] == nil {
      try writer.addImage(
        "heatmap/\(map.className)", step: step, wallTime: end, png: map.png, width: map.format.width,
        height: map.format.height)
    }
    try writer.finish(record.state == .diverged ? .failure : .success, wallTime: end)
    latestCheckpoints[record.trial.id] = nil
    return warnings
  }
}

extension SummaryWriter {
  fileprivate func addHyperparameters(of trial: Trial, _ settings: [SettingColumn], at time: Date) throws {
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

extension EpochResult {
  fileprivate var tensorBoardScalars: [(tag: String, value: Double)] {
    var scalars: [(tag: String, value: Double)] = [
      ("loss/training", trainingLoss), ("loss/validation", validationLoss), ("accuracy/training", trainingAccuracy),
      ("accuracy/validation", validationAccuracy),
    ]
    if let gradientNorms {
      scalars.append(("gradient_norm/classification", gradientNorms.classification))
      scalars.append(("gradient_norm/heatmap", gradientNorms.heatmap))
    }
    return scalars
  }
}

extension TrialRecord {
  /// The values of the metrics with their tags; empty if the model was not tested.
  fileprivate var tensorBoardMetrics: [(tag: String, value: Double)] {
    guard let test = result?.test else { return [] }
    let metrics = Metric.all(regions: trial.experiment.source.format.regionNames)
    return [(tag: "test/loss", value: test.loss)]
      + metrics.compactMap { metric in metric.value(of: self).map { (metric.tensorBoardTag, $0) } }
  }
}

extension Metric {
  /// The tag of the metric, such as `test/hirescam_inside`.
  fileprivate var tensorBoardTag: String { "test/" + (self == .testAccuracy ? "accuracy" : name) }
}

extension Study {
  /// The tags of all metrics that are defined for at least one experiment.
  fileprivate var tensorBoardMetricTags: [String] {
    Metric.all(regions: experiments.flatMap(\.source.format.regionNames).uniqued()).filter { metric in
      experiments.contains { experiment in
        guard metric.isDefined(for: experiment.source) else { return false }
        guard let method = metric.method else { return true }
        return experiment.evaluation.methods.contains(method)
      }
    }.map(\.tensorBoardTag)
  }
}

extension Trial {
  /// The usual hyperparameters, and these settings.
  fileprivate func tensorBoardHyperparameters(
    adding settings: [SettingColumn]
  ) -> [(name: String, value: HyperparameterValue)] {
    let usual = usualHyperparameters
    let otherSettings = settings.filter { setting in !usual.contains { $0.name == setting.name } }
    return usual
      + otherSettings.map { setting in
        // All values of a hyperparameter have the same type, also if the setting does not apply to a trial.
        switch setting.valueInArm(arm) {
        case .number(let number): (setting.name, .number(number))
        case .text(let text): (setting.name, .text(text))
        case nil: (setting.name, setting.isNumeric ? .number(0) : .text("none"))
        }
      }
  }

  private var usualHyperparameters: [(name: String, value: HyperparameterValue)] {
    [
      ("experiment", .text(experiment.name)), ("arm", .text(arm.name)), ("replicate", .number(Double(replicate))),
      // The seed is a text, since TensorBoard stores numbers as Float64, which cannot represent all 64-bit seeds.
      ("seed", .text("\(seed)")), ("model", .text(arm.model.name)),
      ("trainable_layers", .text(arm.trainableLayers.rawValue)), ("optimizer", .text(arm.optimizer.rawValue)),
      ("learning_rate", .number(arm.learningRate)), ("epochs", .number(Double(arm.epochs))),
      ("batch_size", .number(Double(arm.batchSize))), ("classification_loss", .text(arm.classificationLoss.rawValue)),
      ("mitigation", .text(arm.mitigationText(\.type.name))),
      ("mitigation_method", .text(arm.mitigationText(\.method.rawValue))),
      ("mitigation_mask", .text(arm.mitigationText(\.mask.rawValue))),
      ("mitigation_weight", .number(arm.mitigationWeight ?? 0)),
    ]
  }
}

/// Writes TensorBoard event files while a study runs. Errors become warnings and do not stop the study.
final class TensorBoardObserver: StudyObserver, Sendable {
  private let directory: URL
  private let watcher = Mutex<StudyWatcher?>(nil)
  private let warnings = Mutex<[String]>([])

  init(directory: URL) {
    self.directory = directory
  }

  func handle(_ event: Event, status: StudyStatus) {
    switch event {
    case .began: watcher.withLock { $0 = StudyWatcher(directory, makeUpdateHandler) }
    // Waits until all files are written: the time limit of 11 days is never reached.
    case .ended: watcher.withLock(\.self)?.finish(within: 1e6)
    default: break
    }
  }

  func dequeueNotices() -> [String] {
    warnings.withLock { warnings in
      defer { warnings = [] }
      return warnings.map { "warning: TensorBoard: \($0)" }
    }
  }

  private func addWarning(_ warning: String) {
    warnings.withLock { $0.append(warning) }
  }

  private func makeUpdateHandler() -> StudyWatcher.ChangeHandler {
    do {
      let study = try StudyDirectory(directory)
      var eventFiles = try TensorBoardDirectory(of: study)
      // Trials that changed in the store, and all running trials, which may have a new checkpoint, by number.
      var pending: [Int: StoredTrial] = [:]
      return { changes, _ in
        for stored in changes {
          pending[stored.number] = stored
        }
        for (number, stored) in pending.sorted(by: { $0.key < $1.key }) {
          // Running trials, whose stored state is `leased`, stay in the list for their next checkpoints.
          if stored.state != .leased { pending[number] = nil }
          // A trial that runs again is written when it has its new result, since TensorBoard cannot reopen a finished
          // run.
          if stored.isOutdated { continue }
          do {
            for warning in try eventFiles.write(study.record(of: stored)) {
              self.addWarning(warning)
            }
          } catch {
            self.addWarning("\(error)")
            pending[number] = nil
          }
        }
      }
    } catch {
      addWarning("\(error)")
      return { _, _ in }
    }
  }
}

extension Arm {
  /// A setting of each mitigation, joined by `+`, or `none`.
  fileprivate func mitigationText(_ setting: (MitigationSettings) -> String) -> String {
    mitigations.isEmpty ? "none" : mitigations.map(setting).joined(separator: "+")
  }
}
