import Attribution
import Cluster
import Conclusions
import Datasets
import Evaluation
import Files
import Foundation
import Images
import Report
import Studies
import Training
import TrialResults

/// The edits that stored models take when a run ends: the staged ones, and the tests by which the study has grown.
extension StudyDirectory {
  package typealias PendingEdits = (record: TrialRecord, steps: [Edit.Step])

  /// Returns what each compared model lacks of a stage. Those of a fold follow each other, since they share images.
  package func pendingEdits(of stage: Edit.Stage) -> [PendingEdits] {
    guard study.experiments.contains(where: { $0.findsConcepts || $0.runsSwapTest }) else { return [] }
    let stored = LaterEdits(in: url)
    return report().analysis.experiments.flatMap { pendingEdits(of: stage, in: $0, after: stored) }.sorted {
      ($0.record.trial.fold ?? 0, $0.record.trial.number) < ($1.record.trial.fold ?? 0, $1.record.trial.number)
    }
  }

  func pendingEdits(of stage: Edit.Stage, in experiment: ExperimentAnalysis, after stored: LaterEdits) -> [PendingEdits]
  {
    let needed = experiment.neededSteps(of: stage, after: stored)
    return experiment.arms.flatMap(\.included).filter { $0.modelKey != nil }.uniqued(by: \.modelKey).compactMap {
      original in
      guard let test = original.result?.test else { return nil }
      var record = original
      record.trial.experiment.evaluation = experiment.settings.evaluation
      let swap = Edit.swap
      let lacksSwap =
        record.trial.runsSwapTest && test.versions[swap.name] == nil && test.obstacles[swap.name] == nil
        && test.totals[""]?[swap.quantities[0].rawValue] == nil
      let steps = ((lacksSwap ? [Edit.Step(swap.name)] : []) + needed).filter {
        stored.lastStage(of: $0, for: record) == ($0.stage == .first ? nil : .first)
      }
      return steps.isEmpty ? nil : (record, steps)
    }
  }

  /// Runs the edits, and stores their results as they become known.
  /// - Parameter willTest: receives the index of each model.
  package func run(
    _ pending: [PendingEdits], datasets: DatasetStore, features: FeatureCache, willTest: (Int) throws -> Void
  )
    throws
  {
    var stored = LaterEdits(in: url)
    // The file has all models, so that writing it after each would take quadratic time.
    var throttle = Throttle()
    for (index, (record, steps)) in pending.enumerated() {
      guard let unedited = record.result?.test else { continue }
      try willTest(index)
      let trial = record.trial
      let images = TrialImages(try ImageSets(ImageSets.Source(of: trial), from: datasets))
      var trainer = TrialTrainer(
        trial: trial, images: images, pretrained: try WeightsCache.shared.weights(for: trial), directory: url)
      trainer.featureCache = features
      let results = try trainer.run(steps, on: model(of: record), unedited: unedited)
      for (step, result) in zip(steps, results) { stored.add(result, of: step, to: record) }
      if throttle.isReady || index == pending.count - 1 {
        let duration = try ContinuousClock().measure { try stored.write(to: url) }
        throttle.recordWork(lasting: duration)
      }
      let file = record.examplesFile(in: OutputEntry.models.url(in: url))
      let shown = results.flatMap(\.examples)
      guard !shown.isEmpty, var examples = try? TrialExamples(contentsOf: file, of: trial),
        !examples.examples.contains(where: { $0.swap != nil })
      else { continue }
      examples.append(shown)
      try examples.write(to: file, format: trial.experiment.source.format)
    }
  }
}

extension ExperimentAnalysis {
  /// Returns the steps that any arm needs. All arms take them, so that they get the same images.
  fileprivate func neededSteps(of stage: Edit.Stage, after stored: LaterEdits) -> [Edit.Step] {
    cues.compactMap { cue in
      guard var step = cue.change?.step else { return nil }
      step.stage = stage
      // A stage that has begun is not decided again on its own results.
      let hasBegun = arms.flatMap(\.included).contains { stored.lastStage(of: step, for: $0) == .rest }
      let isUndecided = reliances.values.joined().contains { $0.cue.id == cue.id && $0.needsMoreEdits }
      return stage == .first || settings.ignored?.contains(cue.name) == true || hasBegun || isUndecided ? step : nil
    }
  }
}

extension LaterEdits {
  /// Reads those of an output directory. If the file is missing or damaged, the next run makes them again.
  package init(in directory: URL) {
    let data = try? Data(contentsOf: OutputEntry.laterEdits.url(in: directory))
    self = data.flatMap { try? JSONDecoder().decode(Self.self, from: $0) } ?? LaterEdits()
  }

  package func write(to directory: URL) throws {
    try DurableFile.write(JSONEncoder.stable.encode(self), to: OutputEntry.laterEdits.url(in: directory).path)
  }
}
