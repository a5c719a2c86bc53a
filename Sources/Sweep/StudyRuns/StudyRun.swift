import Cluster
import Coordination
import Datasets
import Documents
import Files
import Foundation
import Studies
import Training
import TrialResults

/// A study that is run in an output directory.
package struct StudyRun: Sendable {
  package let study: Study
  package let directory: URL

  /// The trials in the form in which the cluster stores and sends them.
  package let sweep: Sweep

  package let trials: [Trial]

  /// Provides the images for workers on other machines.
  package let datasets: DatasetStore

  /// Whether the study is resumed with files at other paths than the stored ones.
  private(set) var hasMovedFiles = false

  /// The study file, for commands in messages; `nil` if the study is resumed from its directory.
  package var file: String?

  /// The folder with the images of demos that another machine has generated; `nil` to generate them here.
  var generatedImages: URL?

  /// The numbers of the trials that other shards train; `nil` for the same ones as in the previous run.
  let otherShards: Set<Int>?

  /// - Parameters:
  ///   - text: the contents of the study file.
  ///   - datasets: the store that the study was resolved with.
  package init(
    _ study: Study, text: String, directory: URL, shard: Shard? = nil, datasets: DatasetStore = DatasetStore()
  ) throws {
    let header = try? StoreHeader(directory: directory)
    let earlier = header.flatMap { try? StudyDirectory.study(of: $0, in: directory) }
    let study = earlier.map(study.keepingPrecision) ?? study
    var trials = study.trials()
    var sweep = try Sweep(study, text: text, trials: trials)
    // The stored trials take seconds to read, and matter only if they differ.
    if let earlier, header?.fingerprint != sweep.fingerprint, let stored = try? StoredStudy(directory: directory) {
      trials = study.trials(keepingValuesOf: try stored.sweep.decodedTrials(), of: earlier)
      sweep = try Sweep(study, text: text, trials: trials)
    }
    self.datasets = datasets
    self.study = study
    self.directory = directory
    self.trials = trials
    self.sweep = sweep
    otherShards = try shard?.otherTrials(among: trials) ?? []
  }

  /// The study of an output directory, to be resumed.
  /// - Parameter movedFiles: the new location of the study's images and weights; `nil` to look beside the directory if
  ///   they are missing.
  /// - Throws: `HeatsweepError` if the directory contains no study, or one of a newer version; `WeightsError` if
  ///   pretrained weights are missing or have changed.
  package init(resuming directory: URL, movedFiles: URL? = nil, datasets: DatasetStore = DatasetStore()) throws {
    self.datasets = datasets
    let snapshot = try StoredStudy(directory: directory)
    let relocation = FileRelocation(near: directory, namedFolder: movedFiles)
    self.directory = directory
    otherShards = nil
    let stored = snapshot.sweep
    study = relocation.relocated(try StudyDirectory.study(of: snapshot.header, in: directory))
    let storedTrials = try stored.decodedTrials()
    trials = storedTrials.map(relocation.relocated)
    hasMovedFiles = trials != storedTrials
    sweep = hasMovedFiles ? try stored.moved(to: study, trials: trials) : stored
    try checkImages(movedFrom: storedTrials)
    // Loads the weights only to check them.
    let cache = WeightsCache()
    for trial in trials {
      _ = try cache.weights(for: trial)
    }
  }

  /// The study of an output directory as it is, without looking for its images and weights.
  package init(storedIn directory: URL, datasets: DatasetStore) throws {
    self.directory = directory
    self.datasets = datasets
    otherShards = nil
    let stored = try StoredStudy(directory: directory)
    sweep = stored.sweep
    study = try StudyDirectory.study(of: stored.header, in: directory)
    trials = try sweep.decodedTrials()
  }

  /// Stores what reports say about the user's own images in the output directory, which must exist, and returns it.
  /// If the images can no longer be read, the stored records are kept; without any, the error is thrown.
  @discardableResult package func recordDatasets() throws -> [DatasetRecord] {
    let file = directory.appending(path: StudyDirectory.datasetsFileName)
    let records: [DatasetRecord]
    do {
      records = try study.datasetRecords(from: datasets)
    } catch {
      guard FileManager.default.fileExists(atPath: file.path) else { throw error }
      return []
    }
    guard !records.isEmpty else { return [] }
    try DurableFile.write(try JSONEncoder.stable.encode(records), to: file.path)
    return records
  }

  /// Throws unless the user's own images are available, and those at new paths are the same as before.
  private func checkImages(movedFrom storedTrials: [Trial]) throws {
    var checked: Set<String> = []
    for (trial, stored) in zip(trials, storedTrials) where checked.insert(trial.experiment.name).inserted {
      guard let dataset = trial.experiment.source.customDataset else { continue }
      if let path = FileRelocation.missingPath(in: dataset.settings) {
        guard datasets.dataset(digest: dataset.fileDigest) == nil else { continue }
        throw HeatsweepError(
          """
          \(path): no longer exists; if the images were moved, run: heatsweep run \
          \(directory.relativePath.shellWord) --data FOLDER
          """)
      }
      guard trial.experiment.source != stored.experiment.source else { continue }
      let found = try datasets.dataset(dataset.settings, seed: dataset.seed, progress: datasets.report)
      guard found.digest == dataset.digest else {
        throw HeatsweepError(
          "\(dataset.settings.name): these are not the images of the study; give their new location with --data")
      }
    }
  }

  /// Sets the options that depend on the study.
  package func configure(_ options: inout CoordinatorOptions) throws {
    options.subset = study.subset?.description
    options.workload = try StudyWorkload(self)
    options.deviceMatching = deviceMatching
    options.timeLimits = TimeLimits(
      trial: study.maxTime?.trial.map { .seconds($0) }, study: study.maxTime?.study.map { .seconds($0) })
    options.order = TrialOrder(of: trials).numbers
    options.otherShards = otherShards
  }

  /// Removes the checkpoints of finished trials, which remain if a process is killed just after a result is stored.
  package func removeLeftoverCheckpoints(of trials: [StoredTrial]) {
    for trial in trials where trial.state == .done {
      for checkpoint in Checkpoints(directory: directory.appending(path: "models/\(trial.id)")).all {
        try? FileManager.default.removeItem(at: checkpoint.url)
      }
    }
  }

  /// Lets hosts share the features of frozen pretrained layers.
  package func featureSharing(maxBytes: Int) -> FileSharing {
    let sharingTrials = Set(TrialOrder.featureKeys(of: trials).keys)
    return FileSharing(isUsed: { sharingTrials.contains($0) }, maxBytes: maxBytes)
  }

  /// A line for the user if trials remain, and the stored results are from another build than this one.
  package func noticeOfOtherBuilds(than build: String) -> String? {
    guard let counts = (try? StudyDirectory.status(of: directory))?.trials, counts.withResults < trials.count else {
      return nil
    }
    let current = MachineInfo.shortened(build: build)
    let others = TrialOrigin.all(in: directory).compactMap { $0.value.machine?.build }.filter { $0 != current }
    guard !others.isEmpty else { return nil }
    return """
      another build of heatsweep (\(Set(others).sorted().joined(separator: ", "))) has trained \
      \(others.count.counted("trial")); this one is \(current), and its results may differ. See the column \
      worker_build of results.csv
      """
  }

  /// The trials that must use the same kind of device. With `device: auto`, all arms train a replicate on the same kind
  /// of device, since replicates are compared in pairs.
  private var deviceMatching: DeviceMatching {
    guard study.device == .auto else { return DeviceMatching(requiresGPU: study.device == .gpu) }
    var matches = [[Int]](repeating: [], count: trials.count)
    for replicates in Dictionary(grouping: trials, by: { [$0.experiment.name, "\($0.replicate)"] }).values {
      let numbers = replicates.map(\.number)
      for number in numbers {
        matches[number] = numbers
      }
    }
    var matching = DeviceMatching(matches: { [matches] in matches[$0] })
    for (number, origin) in TrialOrigin.all(in: directory) {
      guard let machine = origin.machine else { continue }
      matching.usedDevices[number] = machine.gpu == nil ? .cpu : .gpu
    }
    return matching
  }
}

extension WeightsFile {
  /// The data that workers request (see `Workload.data(named:)`); `nil` if the file is missing or has changed.
  var dataForWorkers: (bytes: Data, path: String?)? {
    (try? contents()).map { (bytes: $0, path: nil) }
  }
}
