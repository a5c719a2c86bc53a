import Datasets
import Files
import Images
import Mitigations

extension Study {
  /// Whether an arm needs concepts before it can be trained.
  package var namesConcepts: Bool {
    experiments.flatMap(\.alternatives).flatMap(\.mitigations).contains { $0.ignored?.numbers.isEmpty == false }
  }

  /// Returns the text by which the concepts of an experiment are known to belong to its images.
  package func originOfConcepts(in experiment: Experiment) -> String {
    "\(experiment.source.customDataset?.digest ?? "") \(seed) \(subset?.imagesPerSplit ?? 0)"
  }

  /// Returns the images of a split that the trials use.
  package func used(_ images: ImageDataset) -> ImageDataset {
    images.subset(0..<min(images.count, subset?.imagesPerSplit ?? .max))
  }

  /// Returns the study with the concepts that its arms name.
  /// - Throws: `HeatsweepError` if the images have no such concept, and the errors of reading them.
  package func resolvingConcepts(_ records: [ConceptRecord], datasets: DatasetStore) throws -> Study {
    func resolved(_ experiment: Experiment) throws -> Experiment {
      guard let sets = try experiment.source.customDataset?.load(from: datasets).sets,
        let concepts = records.first(where: { $0.experiment == experiment.name })?.concepts
      else { return experiment }
      let named = experiment.alternatives.flatMap(\.mitigations).flatMap { $0.ignored?.numbers ?? [] }
      if let number = named.max(), number > concepts.all.count {
        throw HeatsweepError("ignore: \(experiment.name) has \(concepts.all.count) concepts; remove \(number)")
      }
      let learned = experiment.source.foldCount == nil ? sets.training : sets.all
      var experiment = experiment
      for index in experiment.arms.indices {
        experiment.arms[index].updateAlternatives { arm in
          for item in arm.mitigations.indices {
            arm.mitigations[item].ignored?.resolve(among: concepts, learned: learned)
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
