import Datasets
import Files
import Models
import TrialResults

extension StudyDirectory {
  /// Evaluates the models on an external test set, except those below their minimum accuracies, and stores the results.
  /// - Parameters:
  ///   - datasets: provides the training images, which are excluded if the test set contains them.
  ///   - executor: runs the models, in this process or on workers.
  package func test(
    on dataset: ExternalDataset, datasets: DatasetStore, warn: (String) -> Void, executor: ExternalTestJob.Executor
  ) throws {
    let jobs = try study.experiments.compactMap { experiment -> ExternalTestJob? in
      let included = records.candidates.filter { $0.trial.experiment.name == experiment.name }
      guard !included.isEmpty else { return nil }
      let models = try included.map(model(of:))
      var images = try ExternalImages(dataset.withAbsolutePath, for: experiment, datasets: datasets, warn: warn)
      images.exclude(ImageHashes(unionOf: models.map(\.trainingImages)))
      return ExternalTestJob(experiment, testSet: images, models: models, records: included)
    }
    guard !jobs.isEmpty else { throw HeatsweepError("\(url.path): no trained model is included in the analysis") }
    // `store` shortens the name as far as the names of the other tests allow.
    var test = ExternalTest(name: dataset.path, dataset: dataset.withAbsolutePath)
    test.choices = jobs[0].testSet.choices
    for (job, chunks) in zip(jobs, try executor(jobs)) {
      try test.add(chunks, of: job)
    }
    for warning in test.warnings {
      warn("\(dataset.path): \(warning.text)")
    }
    for line in test.unusableFiles {
      warn("left out \(line)")
    }
    try store(test, warn: warn)
  }
}

extension ExternalTest {
  /// Adds the results of an experiment's models, and the warnings about its test images.
  /// - Parameter chunks: the predictions by chunk and model.
  fileprivate mutating func add(_ chunks: [[ChunkPredictions]], of job: ExternalTestJob) throws {
    var results = job.testSet.emptyPredictions
    for (index, trial) in job.records.map(\.trial).enumerated() {
      let joined = ChunkPredictions(joining: chunks.map { $0[index] }, imageIndices: job.chunks)
      results.logits[trial.id] = joined.logits
      results.patientDecisions[trial.id] = joined.patientDecisions
      results.oodLevels[trial.id] = joined.oodLevels.isEmpty ? nil : joined.oodLevels
      regionOverlaps[trial.id] = joined.meanRegionOverlap(of: job.testSet.includedImages)
    }
    add(results, of: job.experiment, records: job.records)
    try addPredictedMaskExamples(of: job)

    warnings += job.testSet.omissions
    if let text = job.models.missingViewsWarning(for: job.testSet.images) { warnings.append(DatasetWarning("\(text)")) }
    if results.isOutOfDistribution { warnings.append(DatasetWarning("\(DistributionShift.testSetWarning)")) }
    // All experiments read the same files, so they often have the same problems.
    warnings = warnings.uniqued()
    unusableFiles = (unusableFiles + job.testSet.unusableFiles.lines).uniqued()
  }

  /// Adds example images with their predicted masks, for each arm's first model with a segmentation head.
  private mutating func addPredictedMaskExamples(of job: ExternalTestJob) throws {
    let images = job.testSet.images
    var armsWithExamples: Set<String> = []
    // A batch caches the features of frozen backbones, so it is shared by the models that use the same images.
    var batchesByIndices: [[Int]: ImageBatch] = [:]
    for (model, trial) in zip(job.models, job.records.map(\.trial)) {
      let predictsMasks = regionOverlaps[trial.id] != nil
      guard predictsMasks, armsWithExamples.insert(trial.arm.name).inserted else { continue }
      let examples = try TrialExamples(regionsIn: images) { indices in
        let batch = batchesByIndices[indices] ?? ImageBatch(images, indices)
        batchesByIndices[indices] = batch
        return try model.regions(in: batch)
      }
      regionExamples[trial.id] = try examples.encoded(format: images.format)
    }
  }
}
