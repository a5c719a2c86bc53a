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
  private typealias Plan = (study: Study, trials: [Trial], sweep: Sweep)

  /// The path of the study file, for suggested commands; `nil` if the study was read from its output directory.
  package let file: String?

  package let directory: URL
  package private(set) var study: Study

  /// The trials that exist from the start. The coordinator adds the final trials of searches.
  package private(set) var trials: [Trial]

  /// The serialized study and trials, as the coordinator stores them and sends them to workers.
  package private(set) var sweep: Sweep

  /// Loads the images, and serves them to remote workers.
  package let datasets: DatasetStore

  /// Whether the images or weights were found at other paths than the stored ones.
  private(set) var hasMovedFiles = false

  /// The folder with synthetic images that another machine has generated; `nil` to generate them here.
  var generatedImages: URL?

  /// Plans the trials of a study file.
  /// - Parameter datasets: the store that has already loaded the study's images.
  package init(_ study: Study, file: StudyFile, directory: URL, datasets: DatasetStore = DatasetStore()) throws {
    self.directory = directory
    self.datasets = datasets
    let plan = try Self.makePlan(for: study, file: file, in: directory)
    if let reason = plan.study.rejectionReason(among: plan.trials) { throw HeatsweepError("\(file.name): \(reason)") }
    (self.study, trials, sweep) = plan
    self.file = file.name
  }

  /// Returns the study that a run in a directory would continue; `nil` if there is none, or it cannot be read.
  package static func storedStudy(in directory: URL) -> Study? {
    try? StudyDirectory.study(of: StoreHeader(directory: directory), in: directory)
  }

  /// Plans a study with the precision (dtype) and the sampled hyperparameters of the previous run, if there was one.
  /// An unreadable directory counts as new here; the coordinator reports the error when it opens it.
  private static func makePlan(for study: Study, file: StudyFile, in directory: URL) throws -> Plan {
    func plan(_ study: Study, trials: [Trial]) throws -> Plan {
      (study, trials, try Sweep(study, text: file.text, trials: trials))
    }

    guard let header = try? StoreHeader(directory: directory),
      let previous = try? StudyDirectory.study(of: header, in: directory)
    else { return try plan(study, trials: study.trials()) }
    let continued = study.continuing(previous)
    let fresh = try plan(continued, trials: continued.trials())
    // The stored trials take seconds to read, so they are read only if they differ from the freshly sampled ones.
    let isUnchanged = fresh.sweep.fingerprint == header.fingerprint
    guard !isUnchanged, let stored = try? StoredStudy(directory: directory) else { return fresh }
    let storedTrials = try stored.plannedTrials()
    let trials = continued.trials(reusingHyperparametersOf: storedTrials, of: previous)
    // Equal values may be stored as other bytes, since a migration need not order keys as the encoder does.
    let isStored = continued == previous && trials == storedTrials && file.text == header.studyText
    return try isStored ? (continued, trials, stored.sweep) : plan(continued, trials: trials)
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
    if hasMovedFiles { sweep = try sweep.relocated(study: study, trials: trials) }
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
    let stored = try StoredStudy(directory: directory)
    try stored.header.removedFeatures.requireNone()
    sweep = stored.sweep
    study = try StudyDirectory.study(of: stored.header, in: directory)
    trials = try stored.plannedTrials()
  }

  /// Stores the path of the study file and the metadata of custom datasets, which reports need, in the existing output
  /// directory.
  /// - Returns: the records that this call has written.
  package func writeDatasetMetadata() throws -> [DatasetRecord] {
    if let file {
      // A relative path still holds if the file moves with the directory.
      let path = directory.standardizedFileURL.deletingLastPathComponent().abbreviating(
        URL(filePath: file).standardizedFileURL.path)
      try DurableFile.write(Data(path.utf8), to: OutputEntry.studyFilePath.url(in: directory).path)
    }
    let path = OutputEntry.datasets.url(in: directory).path
    let records: [DatasetRecord]
    do {
      records = try study.datasetRecords(from: datasets)
    } catch _ where FileManager.default.fileExists(atPath: path) {
      // The file of an earlier run is kept. Whatever cannot be loaded now is reported by the trials that need it.
      return []
    }
    guard !records.isEmpty else { return [] }
    try DurableFile.write(try JSONEncoder.stable.encode(records), to: path)
    for experiment in study.experiments.uniqued(by: \.baseName) {
      guard let dataset = experiment.source.customDataset, dataset.settings.folds?.areGiven != true else { continue }
      try OutputEntry.splits.url(in: directory).makeDirectory(depth: 1)
      let file = OutputEntry.splitTable(of: experiment.baseName, in: directory)
      try DurableFile.write(dataset.load(from: datasets).splitTable, to: file.path)
    }
    return records
  }

  /// Removes what killed processes have left: temporary files, and the checkpoints of finished trials.
  package func removeLeftovers(of storedTrials: [StoredTrial]) {
    TemporaryFile.removeAbandoned(in: OutputEntry.inputs.url(in: directory))
    for trial in storedTrials {
      let folder = OutputEntry.modelDirectory(ofTrial: trial.id, in: directory)
      TemporaryFile.removeAll(in: folder)
      for checkpoint in Checkpoints(directory: folder).all where trial.state == .done {
        try? FileManager.default.removeItem(at: checkpoint.url)
      }
    }
  }

  /// Throws unless the images of custom datasets are available, and those at new paths are the same as before.
  private func checkImages(movedFrom storedTrials: [Trial]) throws {
    for (trial, stored) in zip(trials, storedTrials).uniqued(by: \.0.experiment.name) {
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
      let found = try datasets.dataset(dataset.resolvedSettings, seed: dataset.seed, progress: datasets.report)
      guard found.digest == dataset.digest else {
        throw HeatsweepError(
          "\(dataset.settings.name): these are not the images of the study; give their new location with --data")
      }
    }
  }
}
