/// The configurations of some trials of an experiment, ranked by validation images alone.
///
/// Whatever names a best configuration takes it from here: `status`, the live page, the report, Python, and the
/// commands that choose a model.
package struct Ranking: Sendable {
  /// The included models that were trained with the same settings.
  package struct Configuration: Sendable {
    /// At least one model. Identical models count once.
    package let members: [TrialRecord]

    /// The mean of the ranking's metric.
    package let value: Double

    /// The mean validation loss, which breaks ties; `nil` unless it is finite.
    package let loss: Double?
  }

  /// What distinguishes a configuration from the others.
  private struct Key: Hashable {
    let arm: String
    let sampledValues: [SettingColumn.Value?]
  }

  package let metric: SelectionMetric

  /// The best comes first. Of equally good ones, the earlier one does.
  package let configurations: [Configuration]

  init(_ records: [TrialRecord]) {
    let models = records.filter(\.isIncluded)
    let metric = SelectionMetric(for: models)
    var indices: [Key: Int] = [:]
    var groups: [[TrialRecord]] = []
    for model in models {
      let trial = model.trial
      let values = trial.arm.samplings.map { SettingColumn(field: $0.setting)?.value(trial) }
      let key = Key(arm: trial.arm.name, sampledValues: values)
      guard let index = indices[key] else {
        indices[key] = groups.count
        groups.append([model])
        continue
      }
      let isRepeated = trial.arm.isDeterministic && groups[index].contains { $0.trial.fold == trial.fold }
      if !isRepeated { groups[index].append(model) }
    }
    self.metric = metric
    configurations = groups.map { members in
      Configuration(
        members: members, value: members.mean(of: metric.value) ?? 0,
        loss: members.mean { $0.result?.selectedEpoch?.validationLoss }.flatMap { $0.isFinite ? $0 : nil })
    }.sorted { ($1.value, $0.loss ?? .infinity) < ($0.value, $1.loss ?? .infinity) }
  }
}
