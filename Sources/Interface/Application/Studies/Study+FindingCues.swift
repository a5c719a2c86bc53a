import Cluster
import Datasets
import Documents
import Evaluation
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
  /// The number of labels that have examples of their cues, which take a megabyte each.
  private static let maxIllustratedCount = 16

  /// Measures the properties of the experiments for which an output directory lacks them, and stores them there.
  func findProperties(in directory: URL, datasets: DatasetStore, heedStop: () throws -> Void) throws {
    var found = storedCues(in: directory)
    guard found.values.contains(where: { $0.properties == nil }) else { return }
    let seed = RandomGenerator.derive(seed, "concepts")
    var edits = LaterEdits(in: directory)
    for group in experimentsByBaseName {
      var finder = PropertyFinder()
      for (index, label) in group.enumerated() where label.findsConcepts && found[label.name]?.properties == nil {
        try heedStop()
        guard let images = try examinedImages(of: label, seed: seed, datasets: datasets),
          let dataset = try label.source.customDataset?.load(from: datasets)
        else { continue }

        var record = finder.record(of: images, origin: originOfCues(in: label), seed: seed)
        var known = FoundCues(properties: record)
        known.columns = dataset.summary.screening.reported.columns.compactMap { screened in
          let column = dataset.columns.first { $0.name == screened.name }
          return column.map { column in
            .init(screened, values: record.folds.map { column.subset($0.positions).indices })
          }
        }
        let cues = known.all(hasEdits: true)
        if index < Self.maxIllustratedCount { record.examples = PropertyFinder.examples(of: cues, in: images) }
        found[label.name]?.properties = record
        edits.remove(cues, of: label.name)
      }
    }
    try edits.write(to: directory)
    let records = experiments.compactMap { found[$0.name]?.properties }
    try DurableFile.write(JSONEncoder.stable.encode(records), to: OutputEntry.properties.url(in: directory).path)
  }

  /// Finds the concepts of the experiments for which an output directory lacks them, and stores them there.
  /// - Throws: `HeatsweepError` if DINOv2 is not available, and the errors of reading the images.
  func findConcepts(
    in directory: URL, datasets: DatasetStore, features: FeatureCache, device: DeviceRequest,
    heedStop: () throws -> Void = {}
  ) throws {
    let found = storedCues(in: directory)
    var records = experiments.compactMap { found[$0.name]?.concepts }
    let known = records.map(\.experiment)
    let pending = experimentsByBaseName.filter { $0.contains { $0.findsConcepts && !known.contains($0.name) } }
    guard !pending.isEmpty else { return }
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
      for record in try finder.records(origins: labels.map(originOfCues), after: stored) {
        records.append(record)
        // Concepts that were pasted before may have had other numbers.
        edits.remove(Edit.paste.cues?(FoundCues(concepts: record)) ?? [], of: record.experiment)
      }
    }
    try edits.write(to: directory)
    let table = try conceptTable(of: records, datasets: datasets)
    try DurableFile.write(Data(table.utf8), to: OutputEntry.conceptTable.url(in: directory).path)
    try DurableFile.write(JSONEncoder.stable.encode(records), to: OutputEntry.concepts.url(in: directory).path)
  }

  /// Finds the cues that the arms need with the directory locked, so that `stop` reaches this process as it does a
  /// coordinator.
  func findCuesBeforeTrials(in directory: URL, datasets: DatasetStore, features: FeatureCache, device: DeviceRequest)
    throws
  {
    let stored = storedCues(in: directory).values
    let needsConcepts = namesConcepts && stored.contains { $0.concepts == nil }
    let needsProperties = ignoredCues.contains { !$0.properties.isEmpty } && stored.contains { $0.properties == nil }
    guard needsConcepts || needsProperties else { return }
    if needsConcepts { try WeightsDownload.fetchConceptNetwork() }
    try directory.makeDirectory()
    let control = StudyControl(directory: directory)
    do {
      try withExtendedLifetime(StudyStore.lock(directory)) {
        if needsProperties { try findProperties(in: directory, datasets: datasets, heedStop: control.heedStop) }
        if needsConcepts {
          try findConcepts(
            in: directory, datasets: datasets, features: features, device: device, heedStop: control.heedStop)
        }
        try control.heedStop()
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
      if all[0].profiles.map(\.frequencies) == first.profiles.map(\.frequencies) {
        return Array(all.dropFirst(stored.count))
      }
    }
    throw HeatsweepError(
      "\(first.experiment): this machine finds other concepts than the stored ones; to add labels, use another --output"
    )
  }
}
