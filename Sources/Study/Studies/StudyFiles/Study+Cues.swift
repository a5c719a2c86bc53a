import DatasetSources
import Datasets
import Documents
import Evaluation
import Files
import Images
import Mitigations
import PixelProcessing

extension Study {
  /// What the arms name, which is resolved before they can be trained.
  package var ignoredCues: [Ignored] {
    experiments.flatMap(\.alternatives).flatMap(\.mitigations).compactMap(\.ignored)
  }

  package var namesConcepts: Bool { ignoredCues.contains { !$0.numbers.isEmpty } }

  /// Returns the text by which the cues of an experiment are known to belong to its images.
  package func originOfCues(in experiment: Experiment) -> String {
    "\(experiment.source.customDataset?.digest ?? "") \(seed) \(subset?.imagesPerSplit ?? 0)"
  }

  /// Returns the images of a split that the trials use.
  package func used(_ images: ImageDataset) -> ImageDataset {
    images.subset(0..<min(images.count, subset?.imagesPerSplit ?? .max))
  }

  /// Returns the study with the cues that its arms name.
  /// - Parameter found: the cues of each experiment, by its name.
  /// - Throws: `HeatsweepError` if a cue is unknown or cannot be ignored, and the errors of reading the images.
  package func resolvingCues(_ found: [String: FoundCues], datasets: DatasetStore) throws -> Study {
    func resolved(_ original: Experiment) throws -> Experiment {
      guard let dataset = try original.source.customDataset?.load(from: datasets), let cues = found[original.name]
      else {
        return original
      }
      let named = original.alternatives.flatMap(\.mitigations).compactMap(\.ignored).uniqued(by: \.names)
      let all = try named.map { try $0.resolved(among: cues, of: dataset, in: original) }
      var experiment = original
      for index in experiment.arms.indices {
        experiment.arms[index].updateAlternatives { arm in
          for (item, mitigation) in arm.mitigations.enumerated() {
            arm.mitigations[item].ignored = all.first { $0.names == mitigation.ignored?.names }
          }
        }
      }
      return experiment
    }
    var study = self
    study.experiments = try experiments.map(resolved)
    study.subset?.fullExperiments = try fullExperiments.map(resolved)
    return study
  }
}

extension Ignored {
  fileprivate func resolved(among found: FoundCues, of dataset: PreparedDataset, in experiment: Experiment) throws
    -> Ignored
  {
    func error(_ problem: String) -> HeatsweepError { HeatsweepError("ignore: \(experiment.name) \(problem)") }
    guard var resolved = Ignored(names) else { return self }
    let learned = experiment.source.foldCount == nil ? dataset.sets.training : dataset.sets.all
    let screening = dataset.summary.screening
    let editable = EditableProperty.allCases.map(\.rawValue) + [Self.framingName]
    let written = screening.columns.filter { $0.kind != .property }.map(\.name) + screening.unscreened
    if let name = names.first(where: { editable.contains($0) && written.contains($0) }) {
      throw error("has a column with the name of the property \(name); rename the column, and use another --output")
    }
    if let concepts = found.concepts?.concepts {
      if let number = numbers.last, number > concepts.all.count {
        throw error("has \(concepts.all.count) concepts; remove \(number)")
      }
      resolved.resolve(among: concepts, learned: learned)
    }
    for property in properties {
      guard let record = found.properties, let edit = record.edits.first(where: { $0.property == property }) else {
        throw error(
          "has no classes that differ in their \(property.rawValue), or lists it in `not_shortcuts`; remove it")
      }
      resolved.edits = (resolved.edits ?? []) + [edit]
      guard
        Self.isContradicted(record.agreement(of: edit, at: learned.positions, with: learned.classIndices), in: learned)
      else { continue }
      let values = record.values(of: edit, at: dataset.sets.all.positions)
      try resolved.adjust(for: values.map { $0.isNaN ? nil : $0 > edit.midpoint ? 1 : 0 })
    }
    for name in columns {
      guard let screened = screening.columns.first(where: { $0.name == name }),
        let column = dataset.columns.first(where: { $0.name == name })
      else {
        if written.contains(name) {
          throw error("has a single value in the column \(quoted(name)), or too many rare ones; remove it")
        }
        // A property without an edit is a column only for the labels that it predicts.
        if experiment.source.label != nil, ImageProperty(rawValue: name) != nil { continue }
        let known = editable + screening.columns.map(\.name).filter { !editable.contains($0) }
        throw error(
          "has no cue \(quoted(name)); name the number of a concept, or \(known.quotedList())"
            + SpellingSuggestion.text(for: name, among: known))
      }
      guard screened.isContradictedInTraining else {
        throw error(
          "has too few training patients whose class contradicts \(quoted(name)), which has no edit; add such images")
      }
      try resolved.adjust(for: column.indices.map { column.values[$0] == ImageColumn.unknown ? nil : $0 })
    }
    return resolved
  }
}
