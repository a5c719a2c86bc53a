import Attribution
import Cluster
import Datasets
import Evaluation
import Files
import Foundation
import Images
import Report
import Studies
import Training
import TrialResults

/// The edits that stored models take when a run ends: the pasted concepts, and the tests by which the study has grown.
extension StudyDirectory {
  package typealias PendingEdits = (record: TrialRecord, edits: [Edit], concepts: Concepts?)

  /// Returns the edits that each compared model lacks. Those of a fold follow each other, since they share images.
  package func pendingEdits() -> [PendingEdits] {
    let found = study.storedConcepts(in: url)
    let models = records.filter { $0.isIncluded && $0.modelKey != nil }.uniqued(by: \.modelKey)
    return models.sorted { $0.trial.fold ?? 0 < $1.trial.fold ?? 0 }.compactMap { stored in
      guard let experiment = study.arm(of: stored.trial)?.experiment, let test = stored.result?.test else { return nil }
      var record = stored
      record.trial.experiment.evaluation = experiment.evaluation
      let tests = (record.trial.runsSwapTest ? [Edit.swap] : []) + (experiment.findsConcepts ? [.framing] : [])
      let edits = tests.filter {
        test.versions[$0.name] == nil && test.obstacles[$0.name] == nil
          && test.totals[""]?[$0.quantities[0].rawValue] == nil
      }
      let concepts = found.first { $0.experiment == experiment.name }?.concepts
      let numbers = (concepts?.all ?? []).filter {
        $0.isAssociated || experiment.ignored?.numbers.contains($0.number) == true
      }
      .map(\.number).filter { test.versions[Quantity.pasted($0).version ?? ""] == nil }
      let all = edits + (numbers.isEmpty ? [] : [.paste])
      return all.isEmpty ? nil : (record, all, concepts?.selecting(numbers))
    }
  }

  /// Runs the edits, and stores the result of each model as soon as it is known.
  /// - Parameter willTest: receives the index of each model.
  package func run(_ pending: [PendingEdits], datasets: DatasetStore, features: FeatureCache, willTest: (Int) -> Void)
    throws
  {
    var stored = LaterEdits(in: url)
    let weights = WeightsCache()
    for (index, (record, edits, concepts)) in pending.enumerated() {
      guard let unedited = record.result?.test else { continue }
      willTest(index)
      let trial = record.trial
      let images = TrialImages(try ImageSets(ImageSets.Source(of: trial), from: datasets))
      var trainer = TrialTrainer(
        trial: trial, images: images, pretrained: try weights.weights(for: trial), directory: url)
      trainer.featureCache = features
      let results = try trainer.run(edits, on: model(of: record), unedited: unedited, concepts: concepts)
      for (edit, result) in zip(edits, results) { stored.add(result, of: edit, to: record) }
      try DurableFile.write(JSONEncoder.stable.encode(stored), to: OutputEntry.laterEdits.url(in: url).path)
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

extension LaterEdits {
  /// Reads those of an output directory. If the file is missing or damaged, the next run makes them again.
  init(in directory: URL) {
    let data = try? Data(contentsOf: OutputEntry.laterEdits.url(in: directory))
    self = data.flatMap { try? JSONDecoder().decode(Self.self, from: $0) } ?? LaterEdits()
  }
}
