import DatasetSources
import Datasets
import Files
import Logging
import Models
import Studies
import Terminal
import TrialResults

extension StudyDirectory {
  /// Evaluates the included models on an external test set, and stores the results.
  /// - Parameters:
  ///   - datasets: provides the training images, which are excluded if the test set contains them.
  ///   - executor: runs the models, in this process or on workers.
  /// - Returns: whether any image counts in the metrics.
  @discardableResult package func test(
    on dataset: ExternalDataset, datasets: DatasetStore, warn: (String) -> Void, executor: ExternalTestJob.Executor
  ) throws -> Bool {
    let stored = (try? storedDatasets()) ?? []
    let jobs = try study.experimentsByBaseName.compactMap { experiments -> ExternalTestJob? in
      let included = records.filter { $0.isIncluded && $0.trial.experiment.baseName == experiments[0].baseName }
      guard !included.isEmpty else { return nil }
      let pool = WeightPool()
      let models = try included.map { try model(of: $0, pool: pool) }
      let own = stored.filter { experiments.map(\.name).contains($0.experiment) }.compactMap(\.testImageHashes)
      var images = try ExternalImages(
        dataset.withAbsolutePath, for: experiments[0], testImages: ImageHashes(unionOf: own), datasets: datasets,
        warn: warn)
      images.exclude(ImageHashes(unionOf: models.map(\.trainingImages)))
      guard experiments.contains(where: { images.labeled(for: $0) != nil }) else {
        throw HeatsweepError(
          "\(dataset.path): has none of the labels \(experiments.compactMap(\.source.label).quotedList())")
      }
      return ExternalTestJob(experiments, testSet: images, models: models, records: included)
    }
    guard !jobs.isEmpty else { throw HeatsweepError("\(url.path): no trained model is included in the analysis") }
    // `store` shortens the name as far as the names of the other tests allow.
    var test = ExternalTest(name: dataset.path, dataset: dataset.withAbsolutePath)
    test.choices = jobs[0].testSet.choices
    for (job, chunks) in zip(jobs, try executor(jobs)) {
      try test.add(chunks, of: job)
    }
    for warning in test.warnings {
      let line = "\(dataset.path): \(warning.text)"
      if warning.topic == .absentImages { Logger.console.notice("\(line)") } else { warn(line) }
    }
    for line in test.unusableFiles {
      warn("left out \(line)")
    }
    try store(test, warn: warn)
    return test.hasEvidence
  }
}

extension ExternalTest {
  /// Adds the results of an experiment's models, and the warnings about its test images.
  /// - Parameter chunks: the predictions by chunk and model.
  fileprivate mutating func add(_ chunks: [[ChunkPredictions]], of job: ExternalTestJob) throws {
    var missing: [String] = []
    for experiment in job.experiments {
      if let images = job.testSet.labeled(for: experiment) {
        add(chunks, of: experiment, in: job, on: images)
      } else if let label = experiment.source.label {
        missing.append(label)
      }
    }
    if !missing.isEmpty { warnings.append(DatasetWarning("These labels are missing: \(missing.quotedList()).")) }
    try addPredictedMaskExamples(of: job)

    warnings += job.testSet.omissions
    if let text = job.models.missingViewsWarning(for: job.testSet.images) { warnings.append(DatasetWarning("\(text)")) }
    if job.experiments.contains(where: { predictions[$0.name]?.isOutOfDistribution == true }) {
      warnings.append(DatasetWarning("\(DistributionShift.testSetWarning)"))
    }
    // All experiments read the same files, so they often have the same problems.
    warnings = warnings.uniqued()
    unusableFiles = (unusableFiles + job.testSet.unusableFiles.lines).uniqued()
  }

  private mutating func add(
    _ chunks: [[ChunkPredictions]], of experiment: Experiment, in job: ExternalTestJob, on images: ExternalImages
  ) {
    let own = job.records.enumerated().filter { $1.trial.experiment.name == experiment.name }
    var results = images.emptyPredictions
    for (index, record) in own {
      let id = record.trial.id
      let joined = ChunkPredictions(joining: chunks.map { $0[index] }, imageIndices: job.chunks)
      results.logits[id] = joined.logits
      results.patientDecisions[id] = joined.patientDecisions
      results.oodLevels[id] = joined.oodLevels.isEmpty ? nil : joined.oodLevels
      regionOverlaps[id] = joined.meanRegionOverlap(of: images.includedImages)
    }
    if !own.isEmpty { add(results, of: experiment, records: own.map(\.element)) }
  }

  /// Adds example images with their predicted masks, for each arm's first model with a segmentation head.
  private mutating func addPredictedMaskExamples(of job: ExternalTestJob) throws {
    let images = job.testSet.images
    var armsWithExamples: Set<String> = []
    // A batch caches the features of frozen backbones, so it is shared by the models that use the same images.
    var batchesByIndices: [[Int]: ImageBatch] = [:]
    for (model, trial) in zip(job.models, job.records.map(\.trial)) {
      let predictsMasks = regionOverlaps[trial.id] != nil
      guard predictsMasks, armsWithExamples.insert(trial.armName).inserted else { continue }
      let examples = try TrialExamples(regionsIn: images) { indices in
        let batch = batchesByIndices[indices] ?? ImageBatch(images, indices)
        batchesByIndices[indices] = batch
        return try model.regions(in: batch)
      }
      regionExamples[trial.id] = try examples.encoded(format: images.format)
    }
  }
}
