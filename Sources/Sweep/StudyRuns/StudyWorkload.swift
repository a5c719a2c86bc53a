import Cluster
import Coordination
import Files
import Foundation
import Images
import Studies
import Synchronization
import Training
import TrialResults

/// The coordinator's side of a study's trials: serves their data, answers their queries, and validates their results.
final class StudyWorkload: Workload {
  /// Computing the leaderboard of a search is throttled if it takes longer than this, since it blocks the coordinator.
  private static let throttleThreshold = Duration.milliseconds(250)

  private let run: StudyRun
  private let search: SearchService?
  private let records: TrialRecordCache
  private let rankingThrottle = Mutex(Throttle())

  /// The images and the pretrained weights, by the names under which workers request them.
  private let images: [String: ImageSets.Source]
  private let weights: [String: WeightsFile]

  init(_ run: StudyRun) throws {
    self.run = run
    let records = TrialRecordCache(of: run)
    search = try SearchService(run.study, trials: run.trials, directory: run.directory) { try records.current() }
    self.records = records
    let sources = run.trials.map { ImageSets.Source(of: $0) }
    images = Dictionary(sources.map { ($0.name, $0) }) { first, _ in first }
    let files = run.study.experiments.flatMap(\.alternatives).compactMap(\.weights)
    weights = Dictionary(files.map { ($0.requestKey, $0) }) { first, _ in first }
  }

  func data(named name: String) throws -> (bytes: Data, path: String?)? {
    guard let source = images[name] else { return weights[name]?.dataForWorkers }
    do {
      if source.imageSource.generator != nil, let file = run.generatedImages?.appending(path: source.fileName) {
        return (try Data(contentsOf: file, options: .alwaysMapped), file.path)
      }
      return try source.encodedImages(from: run.datasets)
    } catch {
      throw HeatsweepError("\(error)", kind: error.isDiskFull ? .diskFull : .other)
    }
  }

  func answer(to query: String, ofTrial id: String) throws -> Data? {
    try search?.answer(to: query, for: id)
  }

  /// Compares a result of a hyperparameter search with the best so far; `nil` for other trials, and while throttled.
  func describeResult(ofTrial number: Int) -> String? {
    let experiment = run.study.experiments.first { $0.name == run.trials[number].experiment.name && $0.isSearch }
    guard let experiment, rankingThrottle.withLock(\.isReady) else { return nil }
    guard let all = try? records.current(), all.indices.contains(number) else { return nil }
    let start = ContinuousClock.now
    let text = run.study.leaderboard(of: all, in: experiment).progressText(after: all[number])
    let duration = ContinuousClock.now - start
    if duration > Self.throttleThreshold { rankingThrottle.withLock { $0.recordWork(lasting: duration) } }
    return text
  }

  func maxFileSize(_ kind: FileOffer.Kind, ofTrial number: Int) -> Int {
    let trial = trial(number)
    return switch kind {
    case .checkpoint: Checkpoint.maxSize(for: trial)
    case .outputFile: max(trial.maxWeightsFileSize, TrialExamples.maxFileSize(for: trial.experiment.source.format))
    // Shared files are limited by `FileSharing.maxBytes` instead.
    case .shared: 0
    }
  }

  func maxEpochCount(ofTrial number: Int) -> Int {
    trial(number).arm.epochs
  }

  func rejectionReason(of report: ResultReport, files directory: URL?) -> String? {
    // The reason is sanitized, since it may quote names from the files of an untrusted worker.
    validationError(of: report, files: directory)?.sanitized(maxLength: MessageLimits.longTextLength)
  }

  private func validationError(of report: ResultReport, files directory: URL?) -> String? {
    let trial = trial(report.attempt.trialNumber)
    guard let result = try? JSONDecoder().decode(TrialResult.self, from: report.payload) else {
      return "it cannot be decoded"
    }
    guard result.kind == report.kind else { return "its report and its payload disagree on how the training ended" }
    if let reason = search?.rejectionReason(of: result, for: trial.id) { return reason }
    if let reason = result.rejectionReason(for: trial, files: report.outputFiles.map(\.publishedName)) { return reason }
    guard let directory else { return nil }
    return report.outputFiles.lazy.compactMap { outputFile in
      let file = directory.appending(path: outputFile.name)
      guard outputFile.publishedName == TrialExamples.fileName else { return trial.rejectionReason(ofWeightsAt: file) }
      return (try? TrialExamples(contentsOf: file, of: trial)) == nil ? "its example heatmaps are invalid" : nil
    }.first
  }

  /// Returns a trial with the hyperparameters that its sampler has assigned.
  private func trial(_ number: Int) -> Trial {
    search?.assigned(run.trials[number]) ?? run.trials[number]
  }
}

extension WeightsFile {
  /// The data that workers request (see `Workload.data(named:)`); `nil` if the file is missing or has changed.
  var dataForWorkers: (bytes: Data, path: String?)? {
    (try? contents()).map { (bytes: $0, path: nil) }
  }
}
