import Datasets
import Files
import Models
import TrialResults

extension StudyDirectory {
  /// Evaluates the models on an external test set, except those below their minimum accuracies, and stores the results.
  /// - Parameters:
  ///   - datasets: provides the training images, which are excluded if the test set contains them.
  ///   - executor: runs the models; `nil` to run them in this process.
  package func test(
    on dataset: ExternalDataset, datasets: DatasetStore, warn: (String) -> Void,
    executor: ExternalTestJob.Executor? = nil
  ) throws {
    // This clears the progress line.
    defer { datasets.report(nil) }
    let jobs = try study.experiments.compactMap { experiment -> ExternalTestJob? in
      let included = records.filter { $0.isIncluded && $0.trial.experiment.name == experiment.name }
      guard !included.isEmpty else { return nil }
      let models = try included.map(model(of:))
      var images = try ExternalImages(dataset.withAbsolutePath, for: experiment, datasets: datasets, warn: warn)
      images.exclude(ImageHashes(unionOf: models.map(\.trainingImages)))
      return ExternalTestJob(experiment, testSet: images, models: models, records: included)
    }
    guard !jobs.isEmpty else { throw HeatsweepError("\(url.path): no trained model is included in the analysis") }
    // The test gets its name when it is stored, since the name depends on the other tests.
    var test = ExternalTest(name: "", dataset: dataset.withAbsolutePath)
    let predictions = try executor?(jobs) ?? jobs.map { try $0.predictions(progress: datasets.report) }
    for (job, chunks) in zip(jobs, predictions) {
      try test.add(chunks, of: job)
    }
    for warning in test.omissions {
      warn("\(dataset.path): \(warning.text)")
    }
    for line in test.unusableFiles {
      warn("left out \(line)")
    }
    try store(test, warn: warn)
  }
}

extension ExternalTest {
  /// Adds the results of an experiment's models.
  /// - Parameter chunks: the predictions by chunk and model.
  fileprivate mutating func add(_ chunks: [[ChunkPredictions]], of job: ExternalTestJob) throws {
    let images = job.testSet.images
    var stored = job.testSet.withoutPredictions
    for (index, trial) in job.records.map(\.trial).enumerated() {
      let predictions = ChunkPredictions(joining: chunks.map { $0[index] }, of: job.chunks)
      stored.logits[trial.id] = predictions.logits
      stored.patientDecisions[trial.id] = predictions.patientDecisions
      if !predictions.oodLevels.isEmpty { stored.oodLevels[trial.id] = predictions.oodLevels }
      if let overlap = predictions.regionOverlap { regionOverlaps[trial.id] = overlap }
    }
    add(stored, of: job.experiment, records: job.records)
    try addRegionExamples(of: job)
    var warnings = job.testSet.omissions
    if let warning = job.models.viewWarning(for: images) { warnings.append(DatasetWarning(warning)) }
    if stored.isOutOfDistribution { warnings.append(DatasetWarning(DistributionShift.testSetWarning)) }
    omissions = (omissions + warnings).uniqued()
    unusableFiles = (unusableFiles + job.testSet.unusableFiles.lines).uniqued()
  }

  /// Adds example images with the predicted regions, for each arm's first model with a localizer (segmentation head).
  private mutating func addRegionExamples(of job: ExternalTestJob) throws {
    let images = job.testSet.images
    var armsWithExamples: Set<String> = []
    // All models use the same example images, whose frozen features the batch caches.
    var sharedBatch: ImageBatch?
    for (model, trial) in zip(job.models, job.records.map(\.trial)) where regionOverlaps[trial.id] != nil {
      guard armsWithExamples.insert(trial.arm.name).inserted else { continue }
      let examples = try TrialExamples(regionsIn: images) { indices in
        let batch = sharedBatch ?? ImageBatch(images, indices)
        sharedBatch = batch
        return try model.regions(in: batch)
      }
      regionExamples[trial.id] = try examples.encoded(format: images.format)
    }
  }
}
