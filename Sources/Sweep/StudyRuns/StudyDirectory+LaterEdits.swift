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
  /// Returns what each compared model lacks of a stage. Those of a fold follow each other, since they share images.
  package func pendingEdits(of stage: Edit.Stage) -> [ModelTask] {
    guard study.experiments.contains(where: { $0.findsConcepts || $0.runsSwapTest }) else { return [] }
    let stored = LaterEdits(in: url)
    return report().analysis.experiments.flatMap { pendingEdits(of: stage, in: $0, after: stored) }.sorted {
      ($0.record.trial.fold ?? 0, $0.record.trial.number) < ($1.record.trial.fold ?? 0, $1.record.trial.number)
    }
  }

  func pendingEdits(of stage: Edit.Stage, in experiment: ExperimentAnalysis, after stored: LaterEdits) -> [ModelTask] {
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
        stored.lacks($0, for: record)
      }
      return steps.isEmpty ? nil : ModelTask(record: record, work: .edits(steps))
    }
  }
}

extension ExperimentAnalysis {
  /// Returns the steps that any arm needs. All arms take them, so that they get the same images.
  fileprivate func neededSteps(of stage: Edit.Stage, after stored: LaterEdits) -> [Edit.Step] {
    let needed = cues.filter { cue in
      // A stage that has begun is not decided again on its own results.
      let hasBegun = arms.flatMap(\.included).contains { record in
        cue.steps.contains { stored.lastStage(of: $0, for: record) == .rest }
      }
      let isUndecided = reliances.values.joined().contains { $0.cue.id == cue.id && $0.needsMoreEdits }
      return stage == .first || settings.ignored?.contains(cue.name) == true || hasBegun || isUndecided
    }
    return needed.flatMap(\.steps).map { first in
      var step = first
      step.stage = stage
      return step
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
