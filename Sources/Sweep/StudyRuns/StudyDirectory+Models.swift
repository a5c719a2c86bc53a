import Documents
import Files
import Foundation
import Logging
import Models
import Report
import Studies
import Terminal
import TrialResults

extension StudyDirectory {
  /// Returns the trials whose models form an arm's ensemble: those with its best combination of hyperparameters.
  /// - Parameters:
  ///   - experiment: `nil` if the study has only one, or only one with this arm.
  ///   - arm: the name of an arm, or of a hyperparameter grid of arms; `nil` for the arm that the report recommends.
  package func ensembleMembers(experiment: String?, arm: String?) throws -> [TrialRecord] {
    let experiment = try findExperiment(named: experiment, withArm: arm)
    let members = try arm.map { bestModels(of: $0, in: experiment) } ?? recommendedModels(of: experiment)
    guard !members.isEmpty else { throw noModelError(arm: arm, in: experiment) }
    return members
  }

  /// Returns the trials with these IDs or numbers, which must have models and belong to one arm.
  package func ensembleMembers(trials names: [String]) throws -> [TrialRecord] {
    let members = try names.map(trainedTrial).uniqued(by: \.trial.number)
    guard Set(members.map(\.trial.armID)).count == 1 else {
      throw HeatsweepError("\(url.path): the trials \(names.list("and")) are of different arms; name those of one arm")
    }
    return members
  }

  /// Returns the ensemble of each label of a multi-label experiment, and otherwise only `ensembleMembers`.
  package func ensembles(experiment name: String?, arm: String?) throws -> [[TrialRecord]] {
    let named = study.experimentsByBaseName.filter { name == nil || $0[0].baseName == name }
    guard named.count == 1, named[0][0].source.label != nil else {
      return [try ensembleMembers(experiment: name, arm: arm)]
    }
    let choices = arm == nil ? try choices(of: named[0].map(\.name)) : []
    let all = named[0].map { experiment in
      arm.map { bestModels(of: $0, in: experiment) }
        ?? choices.first { $0.experiment == experiment.name }?.models(among: records) ?? []
    }
    let missing = zip(named[0], all).filter { $1.isEmpty }.compactMap(\.0.source.label)
    guard missing.count < all.count else { return [try ensembleMembers(experiment: named[0][0].name, arm: arm)] }
    if !missing.isEmpty { Logger.console.warning("labels without such a model are left out: \(missing.list("and"))") }
    return all.filter { !$0.isEmpty }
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
          + candidates.map(\.baseName).uniqued().joined(separator: ", "))
    }
    return candidates[0]
  }

  private func bestModels(of name: String, in experiment: Experiment) -> [TrialRecord] {
    let isGrid = !experiment.arms.contains { $0.name == name }
    let leaderboard = study.leaderboard(
      of: records.filter { $0.trial.experiment.name == experiment.name }, in: experiment)
    return leaderboard.ranking.best { (isGrid ? $0.armBaseName : $0.armName) == name }.map(leaderboard.ensemble) ?? []
  }

  private func recommendedModels(of experiment: Experiment) throws -> [TrialRecord] {
    try choices(of: [experiment.name]).first?.models(among: records) ?? []
  }

  /// Returns the error that says why an arm has no usable model, or why the experiment has none if `arm` is `nil`.
  private func noModelError(arm: String?, in experiment: Experiment) -> HeatsweepError {
    let trained = records.filter { $0.trial.experiment.name == experiment.name && $0.state == .done }
    let hasTrainedModel =
      if let arm { trained.contains { [$0.trial.armName, $0.trial.armBaseName].contains(arm) } } else {
        !trained.isEmpty
      }
    if hasTrainedModel {
      return HeatsweepError("\(url.path): all trained models are excluded from the analysis; choose one with --trial")
    }
    let owner = arm.map { "the arm '\($0)'" } ?? "the experiment"
    return HeatsweepError("\(url.path): \(owner) has no trained model yet; see: heatsweep status \(url.path.shellWord)")
  }

  /// Loads the inference pipeline of an ensemble: the preprocessing and the models of some trials of one experiment.
  package func pipeline(of members: [TrialRecord], pool: WeightPool = WeightPool()) throws -> Pipeline {
    precondition(!members.isEmpty, "an ensemble needs a model")
    let source = members[0].trial.experiment.source
    let models = try members.map { try model(of: $0, pool: pool) }
    var pipeline = Pipeline(preprocessing: source.preprocessing, models: models)
    if let name = source.stampedClass {
      pipeline.warnings.append(
        """
        this model was trained with a letter stamped on the images of \(name), and may rely on it; for real use, train \
        it again without `stamp`
        """)
    }
    return pipeline
  }

  /// Loads the model of a trained trial.
  /// - Throws: `HeatsweepError` if the model's file is missing, or is not the one that the trial's result names by its
  ///   digest, and `WeightsError` if it cannot be read.
  package func model(of record: TrialRecord) throws -> TrainedModel {
    try model(of: record, pool: WeightPool())
  }

  func model(of record: TrialRecord, pool: WeightPool) throws -> TrainedModel {
    let file = weightsFile(of: record.trial)
    let retry = "to train it again, run: heatsweep run \(url.relativePath.shellWord) --retry \(record.trial.id)"
    guard FileManager.default.fileExists(atPath: file.path) else {
      let fix =
        record.trial.isTested
        ? retry : "a search keeps only the weights of its best configuration so far, so use its final trials"
      throw HeatsweepError("\(file.path): the model's file is missing; \(fix)")
    }
    if let digest = record.result?.modelDigest, try blake2b(Data(mappingFileAt: file.path)) != digest {
      throw HeatsweepError("\(file.path): the file is damaged, or is that of another model; \(retry)")
    }
    var model = try record.trial.model(contentsOf: file, pool: pool)
    if let inherited = try record.trial.settings.weights?.privateImages() {
      model.trainingImages.complete(with: inherited)
    }
    return model
  }
}

extension Arm {
  /// The name of the arm and, if it was generated from a grid, the name of that grid (`baseName`).
  fileprivate var names: [String] { [name, baseName].filter { !$0.isEmpty } }
}
