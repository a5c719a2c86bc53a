import DatasetSources
import Datasets
import Documents
import Evaluation
import Files
import Images
import Mitigations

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
    var adjustable: [String: [String]] = [:]
    for experiment in experiments where ignoredCues.contains(where: { !$0.columns.isEmpty }) {
      let columns = try experiment.source.customDataset?.load(from: datasets).summary.screening.columns ?? []
      adjustable[experiment.baseName, default: []] += columns.filter(\.isContradictedInTraining).map(\.name)
    }
    func resolved(_ original: Experiment) throws -> Experiment {
      guard let dataset = try original.source.customDataset?.load(from: datasets), let cues = found[original.name]
      else {
        return original
      }
      let named = original.alternatives.flatMap(\.mitigations).compactMap(\.ignored).uniqued(by: \.names)
      let all = try named.map {
        try $0.resolved(among: cues, of: dataset, in: original, adjustable: adjustable[original.baseName] ?? [])
      }
      var experiment = original
      for index in experiment.arms.indices {
        experiment.arms[index].updateAlternatives { settings in
          for (item, mitigation) in settings.mitigations.enumerated() {
            settings.mitigations[item].ignored = all.first { $0.names == mitigation.ignored?.names }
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
  /// - Parameter adjustable: the columns that any label can be adjusted for. The other labels leave them out.
  fileprivate func resolved(
    among found: FoundCues, of dataset: PreparedDataset, in experiment: Experiment, adjustable: [String]
  ) throws -> Ignored {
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
          "has no classes that differ in their \(property.rawValue); remove it")
      }
      resolved.edits = (resolved.edits ?? []) + [edit]
      guard
        Self.isContradicted(record.agreement(of: edit, at: learned.positions, with: learned.classIndices), in: learned)
      else { continue }
      let values = record.values(of: edit, at: dataset.sets.all.positions)
      try resolved.adjust(for: values.map { $0.isNaN ? nil : $0 > edit.midpoint ? 1 : 0 })
    }
    for name in columns {
      let screened = screening.columns.first { $0.name == name }
      if screened?.isContradictedInTraining == true, let column = dataset.columns.first(where: { $0.name == name }) {
        try resolved.adjust(for: column.indices.map { column.values[$0] == ImageColumn.unknown ? nil : $0 })
      } else if adjustable.contains(name) {
        continue
      } else if screened != nil {
        throw error(
          "has too few training patients whose class contradicts \(quoted(name)), which has no edit; add such images")
      } else if written.contains(name) {
        throw error("has a single value in the column \(quoted(name)), or too many rare ones; remove it")
      } else {
        let known = (editable + screening.columns.map(\.name)).uniqued()
        throw error(
          "has no cue \(quoted(name)); name the number of a concept, or \(known.quotedList())"
            + SpellingSuggestion.text(for: name, among: known))
      }
    }
    return resolved
  }
}
