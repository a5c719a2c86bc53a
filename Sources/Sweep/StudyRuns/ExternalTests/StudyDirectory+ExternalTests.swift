import Datasets
import Files
import Foundation
import Models
import Processes
import Studies
import TrialResults

/// The results of a study's models on external test sets.
extension StudyDirectory {
  static let externalFileName = "external.json"

  private var externalFile: URL { url.appending(path: Self.externalFileName) }

  /// The results of `test(on:)` for the present models, oldest first; empty if there are none, or if they are damaged.
  package var externalTests: [ExternalTest] {
    ((try? storedExternalTests()) ?? []).map { stored in
      var test = stored
      test.dataset = FileRelocation(near: url).relocated(test.dataset)
      test.removeOutdatedResults(records)
      return test
    }
  }

  var hasDamagedExternalTests: Bool { (try? storedExternalTests()) == nil }

  private func storedExternalTests() throws -> [ExternalTest] {
    guard FileManager.default.fileExists(atPath: externalFile.path) else { return [] }
    return try JSONDecoder().decode([ExternalTest].self, from: Data(contentsOf: externalFile))
  }

  /// The external test sets of the study file, and earlier ones that some models have not been tested on.
  package var pendingExternalTests: [ExternalDataset] {
    let trials = records.filter(\.isIncluded).map(\.trial)
    let incomplete = externalTests.filter { test in trials.contains { !test.hasResults(of: $0) } }
    let others = incomplete.map(\.dataset).filter { !study.external.contains(where: $0.hasSameImages) }
    return study.external + others
  }

  /// Tests all models that are included in comparisons on an external test set, and stores the results.
  /// - Parameters:
  ///   - datasets: provides the training images, which are excluded if the test set contains them.
  ///   - classifier: runs the models; `nil` to run them in this process.
  package func test(
    on dataset: ExternalDataset, datasets: DatasetStore, warn: (String) -> Void,
    classifier: ExternalWork.Classifier? = nil
  ) throws {
    // This clears the progress line.
    defer { datasets.report(nil) }
    let works = try study.experiments.compactMap { experiment -> ExternalWork? in
      let included = records.filter { $0.isIncluded && $0.trial.experiment.name == experiment.name }
      guard !included.isEmpty else { return nil }
      let models = try included.map(model(of:))
      var images = try ExternalImages(dataset.withAbsolutePath, for: experiment, datasets: datasets, warn: warn)
      images.exclude(ImageHashes(unionOf: models.map(\.trainingImages)))
      return ExternalWork(experiment, external: images, models: models, records: included)
    }
    guard !works.isEmpty else { throw HeatsweepError("\(url.path): no trained model is included in the comparisons") }
    var test = ExternalTest(name: "", dataset: dataset.withAbsolutePath)
    let predictions = try classifier?(works) ?? works.map { try $0.predictions(report: datasets.report) }
    for (work, chunks) in zip(works, predictions) {
      try test.add(chunks, of: work)
    }
    for omission in test.omissions {
      warn("\(dataset.path): \(omission.text)")
    }
    for line in test.unusableFiles {
      warn("left out \(line)")
    }
    try store(test, warn: warn)
  }

  /// Adds the results on a test set under a lock, so that the results of a test that runs at the same time are kept.
  private func store(_ test: ExternalTest, warn: (String) -> Void) throws {
    try FileLock.withLock(url.appending(path: ".external.lock").path) {
      do {
        _ = try storedExternalTests()
      } catch is DecodingError {
        let backup = "\(externalFile.path).damaged-\(Int(Date().timeIntervalSince1970))"
        try DurableFile.rename(externalFile.path, to: backup)
        warn("\(externalFile.path): the file is damaged, and is kept as \(backup); repeat the tests on other test sets")
      }
      let others = externalTests
      var test = test
      test.name = Self.name(of: test.dataset, among: others)
      let tests = others.filter { $0.name != test.name } + [test]
      try DurableFile.write(try JSONEncoder.stable.encode(tests), to: externalFile.path)
    }
  }

  /// Returns the previous name of a test set, or else the shortest suffix of its path that is unique among the existing
  /// test sets, followed by its file pattern.
  private static func name(of dataset: ExternalDataset, among tests: [ExternalTest]) -> String {
    if let earlier = tests.first(where: { $0.dataset.hasSameImages(as: dataset) }) { return earlier.name }
    let location = URL(fileURLWithPath: dataset.path)
    let selection = dataset.selection.map { " \($0.text)" }.joined()
    let others = tests.filter { FileManager.default.fileExists(atPath: $0.dataset.path) }
    // Tables of different datasets often have the same name, so the name of their folder is added.
    let counts = (location.hasDirectoryPath ? 1 : 2)..<max(location.pathComponents.count, 2)
    let names = counts.map { location.pathComponents.suffix($0).joined(separator: "/") + selection }
    return names.first { name in !others.contains { $0.name == name } } ?? location.path + selection
  }
}

extension ExternalTest {
  /// Adds the results of an experiment's models.
  /// - Parameter chunks: the predictions by chunk and model.
  fileprivate mutating func add(_ chunks: [[ChunkPredictions]], of work: ExternalWork) throws {
    let images = work.external.images
    var stored = work.external.withoutPredictions
    for (index, trial) in work.records.map(\.trial).enumerated() {
      let predictions = ChunkPredictions(joining: chunks.map { $0[index] }, of: work.chunks)
      stored.logits[trial.id] = predictions.logits
      stored.patientDecisions[trial.id] = predictions.patientDecisions
      if !predictions.oodLevels.isEmpty { stored.oodLevels[trial.id] = predictions.oodLevels }
      if let overlap = predictions.regionOverlap { regionOverlaps[trial.id] = overlap }
    }
    add(stored, of: work.experiment, records: work.records)
    try addRegionExamples(of: work)
    var warnings = work.external.omissions
    if let warning = work.models.viewWarning(for: images) { warnings.append(DatasetWarning(warning)) }
    if stored.isOutOfDistribution { warnings.append(DatasetWarning(DistributionShift.testSetWarning)) }
    omissions = (omissions + warnings).uniqued()
    unusableFiles = (unusableFiles + work.external.unusableFiles.lines).uniqued()
  }

  /// Adds example images for the first model of each arm that predicts regions.
  private mutating func addRegionExamples(of work: ExternalWork) throws {
    let images = work.external.images
    var finishedArms: Set<String> = []
    // All models use the same example images, whose frozen features the batch caches.
    var sharedBatch: ImageBatch?
    for (model, trial) in zip(work.models, work.records.map(\.trial)) where regionOverlaps[trial.id] != nil {
      guard finishedArms.insert(trial.arm.name).inserted else { continue }
      let examples = try TrialExamples(regionsIn: images) { indices in
        let batch = sharedBatch ?? ImageBatch(images, indices)
        sharedBatch = batch
        return try model.regions(in: batch)
      }
      regionExamples[trial.id] = try examples.encoded(format: images.format)
    }
  }
}
