import Cluster
import Coordination
import Datasets
import Files
import Foundation
import Studies
import Training
import TrialResults

/// A study that is run in an output directory.
package struct StudyRun: Sendable {
  package private(set) var study: Study
  package let directory: URL

  /// The serialized study and trials, as the coordinator stores them and sends them to workers.
  package private(set) var sweep: Sweep

  package private(set) var trials: [Trial]

  /// Loads the images, and serves them to remote workers.
  package let datasets: DatasetStore

  /// Whether the study is resumed with files at other paths than the stored ones.
  private(set) var hasMovedFiles = false

  /// The path of the study file, for suggested commands; `nil` if the study is resumed from its directory.
  package let file: String?

  package var isResumed: Bool { file == nil }

  /// The folder with synthetic images that another machine has generated; `nil` to generate them here.
  var generatedImages: URL?

  /// The numbers of the trials that other shards train; `nil` for the same ones as in the previous run.
  let trialsOfOtherShards: Set<Int>?

  /// Plans the trials of a study file. If the directory has results, their precision (dtype) and their sampled
  /// hyperparameters are reused.
  /// - Parameter datasets: the store that has already loaded the study's images.
  package init(
    _ study: Study, file: StudyFile, directory: URL, shard: Shard? = nil, datasets: DatasetStore = DatasetStore()
  ) throws {
    // An unreadable store is treated as a new directory here; the coordinator reports the error when it opens it.
    let header = try? StoreHeader(directory: directory)
    let earlier = header.flatMap { try? StudyDirectory.study(of: $0, in: directory) }
    let study = earlier.map(study.keepingPrecision) ?? study
    var trials = study.trials()
    var sweep = try Sweep(study, text: file.text, trials: trials)
    // The stored trials take seconds to read, and matter only if they differ.
    if let earlier, header?.fingerprint != sweep.fingerprint, let stored = try? StoredStudy(directory: directory) {
      trials = study.trials(keepingValuesOf: try stored.sweep.decodedTrials(), of: earlier)
      sweep = try Sweep(study, text: file.text, trials: trials)
    }
    self.datasets = datasets
    self.file = file.name
    self.study = study
    self.directory = directory
    self.trials = trials
    self.sweep = sweep
    trialsOfOtherShards = try shard?.excludedTrialNumbers(among: trials) ?? []
  }

  /// Reads the study of an output directory, and checks that its images and weights are still available.
  /// - Parameter dataFolder: the new location of the study's images and weights; `nil` to search the parent of the
  ///   directory if they are missing.
  /// - Throws: `HeatsweepError` if the directory contains no study, or one of a newer version; `WeightsError` if
  ///   pretrained weights are missing or have changed.
  package init(resuming directory: URL, dataFolder: URL? = nil, datasets: DatasetStore = DatasetStore()) throws {
    try self.init(storedIn: directory, datasets: datasets)
    let relocation = FileRelocation(near: directory, dataFolder: dataFolder)
    let storedTrials = trials
    study = relocation.relocated(study)
    trials = storedTrials.map(relocation.relocated)
    hasMovedFiles = trials != storedTrials
    if hasMovedFiles { sweep = try sweep.moved(to: study, trials: trials) }
    try checkImages(movedFrom: storedTrials)
    // Loads the weights only to check them.
    let cache = WeightsCache()
    for trial in trials {
      _ = try cache.weights(for: trial)
    }
  }

  /// Reads the study of an output directory, without looking for its images and weights.
  package init(storedIn directory: URL, datasets: DatasetStore) throws {
    self.directory = directory
    self.datasets = datasets
    file = nil
    trialsOfOtherShards = nil
    let stored = try StoredStudy(directory: directory)
    sweep = stored.sweep
    study = try StudyDirectory.study(of: stored.header, in: directory)
    trials = try sweep.decodedTrials()
  }

  /// Stores the metadata of custom datasets, which reports need, in the existing output directory.
  /// - Returns: the records that this call has written.
  package func recordDatasets() throws -> [DatasetRecord] {
    let file = OutputEntry.datasets.url(in: directory)
    let records: [DatasetRecord]
    do {
      records = try study.datasetRecords(from: datasets)
    } catch _ where FileManager.default.fileExists(atPath: file.path) {
      // The images cannot be loaded. An earlier run has stored their metadata, and trials that need them report this.
      return []
    }
    guard !records.isEmpty else { return [] }
    try DurableFile.write(try JSONEncoder.stable.encode(records), to: file.path)
    return records
  }

  /// Removes the checkpoints of finished trials, which remain if a process is killed just after a result is stored.
  package func removeLeftoverCheckpoints(of trials: [StoredTrial]) {
    for trial in trials where trial.state == .done {
      for checkpoint in Checkpoints(directory: OutputEntry.modelDirectory(ofTrial: trial.id, in: directory)).all {
        try? FileManager.default.removeItem(at: checkpoint.url)
      }
    }
  }

  /// Throws unless the images of custom datasets are available, and those at new paths are the same as before.
  private func checkImages(movedFrom storedTrials: [Trial]) throws {
    var checked: Set<String> = []
    for (trial, stored) in zip(trials, storedTrials) where checked.insert(trial.experiment.name).inserted {
      guard let dataset = trial.experiment.source.customDataset else { continue }
      if let path = FileRelocation.missingPath(in: dataset.settings) {
        // The cache of preprocessed images can stand in for missing files.
        if datasets.dataset(digest: dataset.fileDigest) != nil { continue }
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
}
