import Cluster
import Datasets
import Documents
import Files
import Foundation
import Images
import Kernels
import Masking
import Processes
import Randomness
import Studies
import StudyRuns
import Terminal
import Training
import TrialResults

extension Study {
  /// Returns the concepts of all experiments. Those that an output directory lacks are found, and stored there.
  /// - Throws: `HeatsweepError` if DINOv2 is not available, and the errors of reading the images.
  @discardableResult
  func findConcepts(
    in directory: URL, datasets: DatasetStore, features: FeatureCache, device: DeviceRequest,
    heedStop: () throws -> Void = {}
  ) throws -> [ConceptRecord] {
    var records = storedConcepts(in: directory)
    let known = records.map(\.experiment)
    let pending = experimentsByBaseName.filter { $0.contains { $0.findsConcepts && !known.contains($0.name) } }
    guard !pending.isEmpty else { return records }
    try WeightsDownload.fetchConceptNetwork()
    let progress = ProgressLine()
    defer { progress.update(nil) }
    Threads.setCount(AvailableCores.count)
    var edits = LaterEdits(in: directory)
    for group in pending {
      let stored = records.filter { record in group.contains { $0.name == record.experiment } }
      let new = group.filter { !known.contains($0.name) }
      let labels = stored.flatMap { record in group.filter { $0.name == record.experiment } } + new
      let seed = RandomGenerator.derive(seed, "concepts")
      let images = try labels.compactMap { try examinedImages(of: $0, seed: seed, datasets: datasets) }
      progress.update("Looking for concepts")
      let finder = try device.infer {
        try ConceptFinder(images, seed: seed, cache: features) {
          try heedStop()
          progress.update("Looking for concepts: \($0)")
        }
      }
      records += try finder.records(origins: labels.map(originOfConcepts), after: stored)
      // Concepts that were pasted before may have had other numbers.
      edits.remove(experiments: new.map(\.name))
    }
    try edits.write(to: directory)
    let table = try conceptTable(of: records, datasets: datasets)
    try DurableFile.write(Data(table.utf8), to: OutputEntry.conceptTable.url(in: directory).path)
    try DurableFile.write(JSONEncoder.stable.encode(records), to: OutputEntry.concepts.url(in: directory).path)
    return records
  }

  /// Finds the concepts with the directory locked, so that `stop` reaches this process as it does a coordinator.
  func findConceptsBeforeTrials(
    in directory: URL, datasets: DatasetStore, features: FeatureCache, device: DeviceRequest
  ) throws -> [ConceptRecord] {
    let stored = storedConcepts(in: directory)
    guard stored.count < experiments.count(where: \.findsConcepts) else { return stored }
    try WeightsDownload.fetchConceptNetwork()
    try directory.makeDirectory()
    let control = StudyControl(directory: directory)
    do {
      return try withExtendedLifetime(StudyStore.lock(directory)) {
        let records = try findConcepts(
          in: directory, datasets: datasets, features: features, device: device, heedStop: control.heedStop)
        try control.heedStop()
        return records
      }
    } catch is StudyControl.Stopped {
      throw ExitRequest.logStopped(resumeCommand: CurrentExecutable.commandLine)
    }
  }

  private func examinedImages(of experiment: Experiment, seed: UInt64, datasets: DatasetStore) throws -> ExaminedImages?
  {
    guard let prepared = try experiment.source.customDataset?.load(from: datasets) else { return nil }
    let count = prepared.foldCount ?? 1
    let folds = (0..<count).map { prepared.sets.fold($0, of: count).withoutUnselectedSlices }
    var images = ExaminedImages(
      experiment: experiment.name, sets: prepared.sets,
      learned: folds.flatMap { [$0.training, $0.validation].map(used) },
      tests: folds.map { used($0.test) }, seed: seed)
    images.usedPrecision = experiment.usedPrecision
    return images
  }

  /// Returns a row per image. Its cells are empty if the image is outside the sample.
  private func conceptTable(of records: [ConceptRecord], datasets: DatasetStore) throws -> String {
    var rows = [["experiment", "file"] + Concept.numbers.map { "concept_\($0)" }]
    for experiment in experiments {
      guard let concepts = records.first(where: { $0.experiment == experiment.name })?.concepts,
        let images = try experiment.source.customDataset?.load(from: datasets).sets.all
      else { continue }
      rows += zip(images.names, concepts.presence(at: images.positions)).map { name, bits in
        let cells = concepts.all.map { concept in bits.map { $0 & concept.bit == 0 ? "0" : "1" } ?? "" }
        return [experiment.baseName, name] + cells + repeatElement("", count: Concept.numbers.count - cells.count)
      }
    }
    // The labels of a dataset have the same concepts.
    return rows.uniqued { Array($0.prefix(2)) }.map(CSVWriter.line).joined()
  }
}

extension ConceptFinder {
  /// Returns the records of the labels after the stored ones. Labels that are added to a study get its concepts, since
  /// users have named these by their numbers.
  fileprivate func records(origins: [String], after stored: [ConceptRecord]) throws -> [ConceptRecord] {
    guard let first = stored.first else { return records(origins: origins) }
    // Some of the stored labels may have been added as well, and had no part in the choice.
    for count in (1...stored.count).reversed() {
      let all = records(origins: origins, chosenBy: count)
      if all[0].profiles == first.profiles { return Array(all.dropFirst(stored.count)) }
    }
    throw HeatsweepError(
      "\(first.experiment): this machine finds other concepts than the stored ones; to add labels, use another --output"
    )
  }
}
