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

  /// What the scheduler needs to know about the trials to choose their workers.
  private struct Placement {
    /// The experiment and the replicate of each trial, by number.
    var pairKeys: [String] = []

    var numbersByPairKey: [String: [Int]] = [:]
    var trialsWithFeatures: Set<Int> = []

    /// The `Trial.sharedNetworkIdentity` of the trials that have one, by number.
    var networks: [Int: String] = [:]
    var numbersByNetwork: [String: [Int]] = [:]

    mutating func append(_ trials: [Trial]) {
      for trial in trials {
        let key = "\(trial.experiment.seedName) \(trial.replicate)"
        pairKeys.append(key)
        numbersByPairKey[key, default: []].append(trial.number)
        guard let network = trial.sharedNetworkIdentity else { continue }
        networks[trial.number] = network
        numbersByNetwork[network, default: []].append(trial.number)
      }
      trialsWithFeatures.formUnion(trials.featureKeys.keys)
    }
  }

  private let run: StudyRun
  private let hasSearch: Bool
  private let search: Mutex<SearchService>
  private let placement = Mutex(Placement())
  private let rankingThrottle = Mutex(Throttle())

  /// The searches that may have weights to remove.
  private let changedSearches = Mutex(Set<ArmID>())

  /// The numbers of the trials that had a result before this run. Users may rely on their models, which therefore stay.
  private let earlierTrials = Mutex(Set<Int>())

  /// The numbers of the trials that wait for a new result, and so offer no network to other labels.
  private let retriedTrials = Mutex(Set<Int>())

  /// The images and the pretrained weights, by the names under which workers request them.
  private let images: [String: ImageSets.Source]
  private let weights: [String: WeightsFile]

  init(_ run: StudyRun) {
    self.run = run
    hasSearch = run.study.experiments.contains(where: \.isSearch)
    search = Mutex(SearchService(run.study))
    let sources = run.trials.map { ImageSets.Source(of: $0) }
    images = Dictionary(sources.map { ($0.name, $0) }) { first, _ in first }
    let files = run.study.experiments.flatMap(\.alternatives).compactMap(\.weights)
    weights = Dictionary(files.map { ($0.requestKey, $0) }) { first, _ in first }
  }

  func data(named name: String) throws -> (bytes: Data, path: String?)? {
    guard let source = images[name] else { return weights[name]?.dataForWorkers ?? model(named: name) }
    do {
      if source.imageSource.generator != nil, let file = run.generatedImages?.appending(path: source.fileName) {
        return (try Data(contentsOf: file, options: .alwaysMapped), file.path)
      }
      return try source.encodedImages(from: run.datasets)
    } catch {
      throw HeatsweepError("\(error)", kind: error.isDiskFull ? .diskFull : .other)
    }
  }

  /// Returns the file of a trained model, for a `ModelTask`.
  private func model(named name: String) -> (bytes: Data, path: String?)? {
    let id = search.withLock { $0.records.first { StoredModel($0).requestKey == name }?.trial.id }
    guard let folder = id.map({ OutputEntry.modelDirectory(ofTrial: $0, in: run.directory) }) else { return nil }
    let path = folder.appending(path: TrialResult.weightsFileName).path
    return (try? Data(mappingFileAt: path)).map { ($0, path) }
  }

  /// Returns whether a number is that of a `ModelTask`, whose result `ModelTaskStore` checks.
  private func isTask(_ number: Int) -> Bool {
    placement.withLock { number >= $0.pairKeys.count }
  }

  func begin() throws -> TrialAddition {
    let stored = try StudyReader(directory: run.directory).changedTrials()
    let records = try parallelMap(stored.count) { [self] number in
      record(of: try run.trial(stored[number]), stored[number])
    }
    var resumed = SearchService(run.study)
    for (record, stored) in zip(records, stored) {
      resumed.append(record, state: SearchState(of: stored), hasEnded: stored.state.isFinal)
    }
    search.withLock { $0 = resumed }
    placement.withLock {
      $0 = Placement()
      $0.append(records.map(\.trial))
    }
    earlierTrials.withLock { $0 = Set(stored.filter { $0.result != nil }.map(\.number)) }
    retriedTrials.withLock { $0 = Set(stored.filter { $0.result != nil && $0.state != .done }.map(\.number)) }
    return try addFinalTrials(of: run.trials.map(\.armID).uniqued())
  }

  func didEnd(_ ended: StoredTrial) throws -> TrialAddition? {
    let isLastOfSearch = search.withLock { search in
      let previous = search.records[ended.number]
      // A retried trial that ends without a result keeps its earlier one, which the coordinator has not loaded.
      let keepsResult = ended.result == nil && previous.result != nil
      return search.end(keepsResult ? previous : record(of: previous.trial, ended))
    }
    if ended.result != nil { retriedTrials.withLock { $0.subtract([ended.number]) } }
    let trial = trial(ended.number)
    guard !trial.isTested else { return nil }
    let arms = [trial.armID] + peers(ofTrial: ended.number).map { self.trial($0).armID }
    changedSearches.withLock { $0.formUnion(arms) }
    return isLastOfSearch ? try addFinalTrials(of: [trial.armID]) : nil
  }

  func didStoreChanges() {
    guard rankingThrottle.withLock(\.isReady) else { return }
    for arm in changedSearches.withLock({ exchange(&$0, with: []) }) {
      let records = search.withLock { $0.records(of: arm) }
      let earlier = earlierTrials.withLock { $0 }
      for trial in run.study.trialsWithUnneededWeights(among: records) where !earlier.contains(trial.number) {
        // Other labels may still need the network.
        guard !peerRecords(of: trial.number).contains(where: { $0.state == .pending }) else { continue }
        // Most of these files are gone already, and one that cannot be removed only takes space.
        let directory = OutputEntry.modelDirectory(ofTrial: trial.id, in: run.directory)
        unlink(directory.appending(path: TrialResult.weightsFileName).path)
      }
    }
  }

  /// Returns the record of a trial as a search needs it.
  private func record(of trial: Trial, _ stored: StoredTrial) -> TrialRecord {
    var stored = stored
    // Results take long to decode, and to keep in memory.
    if !hasSearch, trial.settings.sharedLabels == nil { stored.result = nil }
    var record = TrialRecord(trial, stored, in: run.study)
    if !hasSearch { record.result?.test = nil }
    return record
  }

  private func addFinalTrials(of arms: [ArmID]) throws -> TrialAddition {
    let added = arms.flatMap { arm in search.withLock { $0.addFinalTrials(of: arm) } }
    placement.withLock { $0.append(added) }
    return TrialAddition(
      trials: try added.map(PlannedTrial.init), upcomingCount: search.withLock { $0.upcomingTrialCount })
  }

  func answer(to query: String, ofTrial number: Int) throws -> QueryAnswer? {
    if !isTask(number), SearchQuery(query, trialID: trial(number).id) == .sharedModel {
      let excluded = retriedTrials.withLock { $0.union([number]) }
      let models = peerRecords(of: number).filter {
        $0.state == .done && !excluded.contains($0.trial.number)
          && $0.result?.trainingVersion == TrainingVersion.current
      }.map(StoredModel.init)
      return QueryAnswer(try JSONEncoder().encode(models.first { $0.exists(in: run.directory) }))
    }
    guard !isTask(number), let answer = try search.withLock({ try $0.answer(to: query, ofTrial: number) }) else {
      return nil
    }
    let states = try answer.changedStates.mapValues(JSONEncoder.stable.encode)
    return QueryAnswer(answer.json, changes: states.map { .decided(searchState: $0.value, trial: $0.key) })
  }

  func peers(ofTrial number: Int) -> [Int] {
    placement.withLock { placement in placement.networks[number].flatMap { placement.numbersByNetwork[$0] } ?? [] }
  }

  private func peerRecords(of number: Int) -> [TrialRecord] {
    let numbers = peers(ofTrial: number)
    return search.withLock { search in numbers.map { search.records[$0] } }
  }

  /// Returns the trials of all arms that have the experiment and the replicate of a trial.
  func pairedTrials(of number: Int) -> [Int] {
    isTask(number) ? [] : placement.withLock { $0.numbersByPairKey[$0.pairKeys[number], default: []] }
  }

  /// Returns whether a trial trains on the cached features of a frozen backbone, or a task may need them.
  func usesFeatures(_ number: Int) -> Bool {
    isTask(number) || placement.withLock { $0.trialsWithFeatures.contains(number) }
  }

  /// Compares a result of a hyperparameter search with the best so far; `nil` for other trials, and while throttled.
  func describeResult(ofTrial number: Int) -> String? {
    let name = trial(number).experiment.name
    let experiment = run.study.experiments.first { $0.name == name && $0.isSearch }
    guard let experiment, rankingThrottle.withLock(\.isReady) else { return nil }
    let all = search.withLock { $0.records }
    let start = ContinuousClock.now
    let leaderboard = run.study.leaderboard(of: run.study.withoutFormerWinners(all), in: experiment)
    let text = leaderboard.progressText(after: all[number])
    let duration = ContinuousClock.now - start
    if duration > Self.throttleThreshold { rankingThrottle.withLock { $0.recordWork(lasting: duration) } }
    return text
  }

  func maxFileSize(_ kind: FileOffer.Kind, ofTrial number: Int) -> Int {
    guard !isTask(number) else { return 0 }
    let trial = trial(number)
    return switch kind {
    case .checkpoint: Checkpoint.maxSize(for: trial)
    case .outputFile: max(trial.maxWeightsFileSize, TrialExamples.maxFileSize(for: trial.experiment.source.format))
    // Shared files are limited by `FileSharing.maxBytes` instead.
    case .shared: 0
    }
  }

  func maxEpochCount(ofTrial number: Int) -> Int {
    isTask(number) ? 0 : trial(number).settings.epochs
  }

  func plannedWork(ofTrial number: Int) -> Double {
    DurationEstimate.plannedWork(of: trial(number))
  }

  func rejectionReason(of report: ResultReport, files directory: URL?) -> String? {
    // The reason is sanitized, since it may quote names from the files of an untrusted worker.
    validationError(of: report, files: directory)?.sanitized(maxLength: MessageLimits.longTextLength)
  }

  private func validationError(of report: ResultReport, files directory: URL?) -> String? {
    guard !isTask(report.attempt.trialNumber) else { return nil }
    let trial = trial(report.attempt.trialNumber)
    guard let result = try? JSONDecoder().decode(TrialResult.self, from: report.payload) else {
      return "it cannot be decoded"
    }
    guard result.kind == report.kind else { return "its report and its payload disagree on how the training ended" }
    if let reason = search.withLock({ $0.rejectionReason(of: result, ofTrial: trial.number) }) { return reason }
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
    search.withLock { $0.records[number].trial }
  }
}

extension WeightsFile {
  /// The data that workers request (see `Workload.data(named:)`); `nil` if the file is missing or has changed.
  var dataForWorkers: (bytes: Data, path: String?)? {
    (try? contents()).map { (bytes: $0, path: nil) }
  }
}
