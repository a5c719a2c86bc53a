import Documents
import Files
import Models
import Studies
import TrialResults

/// The trained models of a study.
extension StudyDirectory {
  /// Returns the trials whose mean is the model of an arm: those of its best `Configuration`.
  /// - Parameters:
  ///   - experiment: `nil` if the study has only one, or only one with this arm.
  ///   - arm: also the name of an arm with lists of values; `nil` for the conclusion's choice.
  package func members(experiment: String?, arm: String?) throws -> [TrialRecord] {
    func check(_ option: String, _ name: String?, among names: [String]) throws {
      guard let name, !names.contains(name) else { return }
      let message = "\(url.path): has no \(option) '\(name)'; it has \(Set(names).sorted().joined(separator: ", "))"
      throw HeatsweepError(message + SpellingSuggestion.text(for: name, among: names))
    }

    func names(_ arm: Arm) -> [String] {
      [arm.name, arm.baseName].filter { !$0.isEmpty }
    }

    try check("experiment", experiment, among: study.experiments.map(\.name))
    let chosen = study.experiments.filter { experiment == nil || $0.name == experiment }
    try check("arm", arm, among: chosen.flatMap(\.arms).flatMap(names))
    let experiments = chosen.filter { experiment in arm.map(experiment.arms.flatMap(names).contains) ?? true }
    guard experiments.count == 1 else {
      throw HeatsweepError(
        "\(url.path): models of different experiments are not comparable; choose one with --experiment: "
          + experiments.map(\.name).joined(separator: ", "))
    }
    let own = records.filter { $0.trial.experiment.name == experiments[0].name }
    let members = try arm.map { bestModels(of: $0, in: experiments[0]) } ?? chosenModels(of: experiments[0])
    guard !members.isEmpty else {
      guard own.contains(where: { $0.state == .done }) else {
        throw HeatsweepError("\(url.path): has no trained model yet; see: heatsweep status \(url.path.shellWord)")
      }
      throw HeatsweepError("\(url.path): no trained model is included in the comparisons; choose one with --trial")
    }
    return members
  }

  private func bestModels(of arm: String, in experiment: Experiment) -> [TrialRecord] {
    let isExact = experiment.arms.contains { $0.name == arm }
    return Ranking(records, in: experiment).best { (isExact ? $0.name : $0.baseName) == arm }?.members ?? []
  }

  /// - Throws: `HeatsweepError` if the patients are unknown, without which another arm might be chosen.
  private func chosenModels(of experiment: Experiment) throws -> [TrialRecord] {
    _ = try storedDatasets()
    return conclusions().first { $0.experiment == experiment.name }?.models(among: records) ?? []
  }

  /// Returns the mean of some trained models of an experiment, with the preparation of its images.
  /// - Parameter records: at least one trial.
  package func pipeline(of records: [TrialRecord]) throws -> Pipeline {
    let source = records[0].trial.experiment.source
    var pipeline = Pipeline(preprocessing: source.preprocessing, models: try records.map(model(of:)))
    if let name = source.stampedClass {
      pipeline.warnings.append(
        """
        this model was trained with a letter planted on the images of \(name), and may rely on it; for real use, train \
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
