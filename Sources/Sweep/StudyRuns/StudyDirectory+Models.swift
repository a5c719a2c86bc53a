import Documents
import Files
import Models
import Studies
import TrialResults

extension StudyDirectory {
  /// Returns the ensemble of an arm: the trials with its best combination of hyperparameters. Finding the
  /// recommended arm of a finished study rewrites its report if that is outdated.
  /// - Parameters:
  ///   - experiment: `nil` if the study has only one, or only one with this arm.
  ///   - arm: the name of an arm, or of a hyperparameter grid of arms; `nil` for the arm that the report recommends.
  package func ensemble(experiment: String?, arm: String?) throws -> [TrialRecord] {
    let experiment = try findExperiment(named: experiment, withArm: arm)
    let members = try arm.map { bestModels(of: $0, in: experiment) } ?? recommendedModels(of: experiment)
    if !members.isEmpty { return members }
    let trained = records.filter { $0.trial.experiment.name == experiment.name && $0.state == .done }
    let hasTrainedModel = if let arm { trained.flatMap(\.trial.arm.names).contains(arm) } else { !trained.isEmpty }
    if hasTrainedModel {
      throw HeatsweepError("\(url.path): all trained models are excluded from the analysis; choose one with --trial")
    }
    let owner = arm.map { "the arm '\($0)'" } ?? "the experiment"
    throw HeatsweepError("\(url.path): \(owner) has no trained model yet; see: heatsweep status \(url.path.shellWord)")
  }

  private func findExperiment(named name: String?, withArm arm: String?) throws -> Experiment {
    var candidates = study.experiments
    if let name {
      try requireKnown("experiment", name, among: candidates.map(\.name))
      candidates.removeAll { $0.name != name }
    }
    if let arm {
      try requireKnown("arm", arm, among: candidates.flatMap(\.arms).flatMap(\.names))
      candidates.removeAll { !$0.arms.flatMap(\.names).contains(arm) }
    }
    guard candidates.count == 1 else {
      throw HeatsweepError(
        "\(url.path): models of different experiments are not comparable; choose one with --experiment: "
          + candidates.map(\.name).joined(separator: ", "))
    }
    return candidates[0]
  }

  /// Throws `HeatsweepError` with a suggestion unless a name that the user has typed is one of the valid ones.
  /// - Parameter noun: what the name denotes, such as "arm", for the error message.
  package func requireKnown(_ noun: String, _ name: String, among names: [String]) throws {
    guard !names.contains(name) else { return }
    let message = "\(url.path): has no \(noun) '\(name)'; it has \(Set(names).sorted().joined(separator: ", "))"
    throw HeatsweepError(message + SpellingSuggestion.text(for: name, among: names))
  }

  private func bestModels(of arm: String, in experiment: Experiment) -> [TrialRecord] {
    let isExact = experiment.arms.contains { $0.name == arm }
    return Ranking(records, in: experiment).best { (isExact ? $0.name : $0.baseName) == arm }?.members ?? []
  }

  private func recommendedModels(of experiment: Experiment) throws -> [TrialRecord] {
    try requireDatasetMetadata()
    let conclusions = updateReport() ?? report().conclusions
    return conclusions.first { $0.experiment == experiment.name }?.models(among: records) ?? []
  }

  /// Throws if the patient IDs of the test images are unreadable, without which another arm might be recommended.
  private func requireDatasetMetadata() throws {
    _ = try storedDatasets()
  }

  /// Returns the ensemble of some trained models of an experiment, with its preprocessing.
  /// - Parameter records: the trials of the models; must not be empty.
  package func pipeline(of records: [TrialRecord]) throws -> Pipeline {
    let source = records[0].trial.experiment.source
    var pipeline = Pipeline(preprocessing: source.preprocessing, models: try records.map(model(of:)))
    if let name = source.stampedClass {
      pipeline.warnings.append(
        """
        this model was trained with a letter stamped on the images of \(name), and may rely on it; for real use, train \
        it again without `stamp`
        """)
    }
    return pipeline
  }

  /// - Throws: `WeightsError` if the model's file is damaged.
  package func model(of record: TrialRecord) throws -> TrainedModel {
    try record.trial.model(contentsOf: weightsFile(of: record.trial))
  }
}

extension Arm {
  /// The name of the arm and, if it was generated from a grid, the name of that grid in the study file.
  fileprivate var names: [String] { [name, baseName].filter { !$0.isEmpty } }
}
