import Documents
import Statistics
import Studies

/// The effects of the settings that a study sweeps, and its best configurations. Both describe; neither is a test.
extension StudyReport {
  /// The section about the swept settings; `nil` if no setting has a list of values or a range.
  var settingsSection: Section? {
    let blocks = analysis.experiments.compactMap(SweepAnalysis.init).flatMap { sweep -> [Block] in
      let heading: [Block] = analysis.experiments.count > 1 ? [.heading("Experiment \(sweep.experiment.name)")] : []
      return heading + [.paragraph(RichText(sweep.bestSentence)), .table(sweep.effects), .table(sweep.ranking)]
    }
    return blocks.isEmpty ? nil : Section(id: "settings", title: "Effects of the settings", blocks: blocks)
  }

  /// A line per experiment with a sweep.
  var bestConfigurations: [String] {
    analysis.experiments.compactMap(SweepAnalysis.init).map { sweep in
      (analysis.experiments.count > 1 ? "\(sweep.experiment.name): " : "") + sweep.bestSentence
    }
  }
}

/// The trials of an experiment by the values of their settings.
private struct SweepAnalysis {
  /// Finished trials with something in common.
  struct Group {
    let name: String
    let records: [TrialRecord]

    var included: [TrialRecord] { records.filter(\.isIncluded) }

    /// Returns the mean of a value over the included models; `nil` if none has a value.
    func mean(_ value: (TrialRecord) -> Double?) -> Double? {
      included.mean(of: value)
    }
  }

  private static let maxRankedCount = 10

  let experiment: ExperimentAnalysis
  private let records: [TrialRecord]

  /// Whether the masks allow models to be selected by their robust accuracy.
  private let usesRobustAccuracy: Bool

  /// Fails if the experiment sweeps nothing, or has no model.
  init?(_ experiment: ExperimentAnalysis) {
    let models = experiment.arms.flatMap(\.included)
    guard !models.isEmpty, experiment.settings.arms.contains(where: { $0.sweep != nil || !$0.ranges.isEmpty }) else {
      return nil
    }
    self.experiment = experiment
    records = experiment.arms.flatMap(\.records).filter(\.hasKnownOutcome)
    usesRobustAccuracy = models.allSatisfy {
      $0.result?.robustness?.unreliability == nil && $0.result?.selectedEpoch?.robustAccuracy != nil
    }
  }

  private var selectionTitle: String { usesRobustAccuracy ? "robust validation accuracy" : "validation accuracy" }

  private func selectionAccuracy(_ record: TrialRecord) -> Double? {
    record.result?.selectedEpoch.map {
      usesRobustAccuracy ? $0.selectionAccuracy : $0.balancedAccuracy ?? $0.validationAccuracy
    }
  }

  private var testMetrics: [Metric] {
    [experiment.source.accuracyMetric] + (usesRobustAccuracy ? [.robustAccuracy] : [])
  }

  /// The settings whose values differ between the trials of an arm, because they are sampled.
  private var sampledSettings: [(field: String, setting: SettingColumn)] {
    let ranges = experiment.settings.arms.flatMap(\.ranges).map(\.setting)
    return (["learning_rate", "mitigation.weight"] + ranges).uniqued().compactMap { field in
      guard let setting = SettingColumn(field: field), experiment.arms.contains(where: { samples($0, setting) }) else {
        return nil
      }
      return (field, setting)
    }
  }

  private func samples(_ arm: ArmAnalysis, _ setting: SettingColumn) -> Bool {
    Set(arm.records.map { setting.value($0.trial) }).count > 1
  }

  // MARK: The best configuration

  /// The arms or, if settings have ranges, the trials: best first, by validation images alone.
  private var configurations: [Group] {
    let sampled = sampledSettings
    let groups = experiment.arms.flatMap { arm -> [Group] in
      guard !arm.settings.ranges.isEmpty else {
        return [Group(name: arm.name, records: arm.records.filter(\.hasKnownOutcome))]
      }
      return arm.included.map { record in
        let values = sampled.filter { samples(arm, $0.setting) }.compactMap { field, setting in
          number(setting, of: record).map { "\(field) \(NumberText.significant($0))" }
        }
        return Group(name: ([record.trial.id] + values).joined(separator: ", "), records: [record])
      }
    }

    func score(_ group: Group) -> (Double, Double) {
      (group.mean(selectionAccuracy) ?? 0, -(group.mean { $0.result?.selectedEpoch?.validationLoss } ?? .infinity))
    }

    return groups.filter { !$0.included.isEmpty }.sorted { score($0) > score($1) }
  }

  var bestSentence: String {
    // The initializer requires an included model.
    let best = configurations[0]
    let results = testMetrics.map { metric in
      "\(metric.title(in: experiment.source).lowercasedStart) \(NumberText.percent(best.mean(metric.value)))"
    }
    let count = best.included.count
    return
      "Best configuration by \(selectionTitle) (\(NumberText.percent(best.mean(selectionAccuracy)))): \(best.name). "
      + "On the test images, which had no part in the choice: \(results.joined(separator: ", "))"
      + (count > 1 ? " (means of \(count) models)." : ".")
  }

  var ranking: Table {
    let all = configurations
    let limit = all.count > Self.maxRankedCount ? "The best \(Self.maxRankedCount) of \(all.count)" : "All"
    return Table(
      caption: "\(limit) configurations, by \(selectionTitle) and then by validation loss.",
      columns: [.text("configuration")] + meanColumns,
      rows: all.prefix(Self.maxRankedCount).map { [RichText($0.name)] + meanCells($0) })
  }

  // MARK: Effects

  var effects: Table {
    let listed = experiment.settings.arms.flatMap { $0.sweep?.values ?? [] }.uniqued()
    let byListedSetting = listed.map(\.setting).uniqued().map { setting in
      let groups = listed.filter { $0.setting == setting }.map { value in
        Group(name: value.text, records: records.filter { $0.trial.arm.sweep?.values.contains(value) == true })
      }
      return (field: setting, groups: groups)
    }
    let bySetting = byListedSetting + sampledSettings.map { (field: $0.field, groups: thirds(by: $0.setting)) }
    return Table(
      caption: "Means of the included models with each value of a setting, over all values of the other settings.",
      columns: [.text("setting and value")] + meanColumns,
      rows: bySetting.flatMap { field, groups in
        groups.indices.map { index in
          [RichText("\(field): \(groups[index].name)")]
            + meanCells(groups[index], reference: index > 0 ? groups[0] : nil)
        }
      })
  }

  /// The trials that sample a setting, in up to three groups from its lowest to its highest values.
  private func thirds(by setting: SettingColumn) -> [Group] {
    let sampled = experiment.arms.filter { samples($0, setting) }.flatMap(\.records).filter(\.hasKnownOutcome)
    let values = Set(sampled.compactMap { number(setting, of: $0) }).sorted()
    return (0..<3).compactMap { third in
      let part = values[(values.count * third / 3)..<(values.count * (third + 1) / 3)]
      guard let low = part.first, let high = part.last else { return nil }
      return Group(
        name: [low, high].map(NumberText.significant).uniqued().joined(separator: " to "),
        records: sampled.filter { number(setting, of: $0).map((low...high).contains) ?? false })
    }
  }

  private func number(_ setting: SettingColumn, of record: TrialRecord) -> Double? {
    guard case .number(let number) = setting.value(record.trial) else { return nil }
    return number
  }

  private var meanColumns: [Table.Column] {
    [.number("models", "included, of the finished trials", isHiddenOnPhones: true), .number(selectionTitle)]
      + testMetrics.map { .number($0.title(in: experiment.source).lowercasedStart) }
  }

  /// - Parameter reference: adds the differences from this group, in percentage points.
  private func meanCells(_ group: Group, reference: Group? = nil) -> [RichText] {
    let values: [(TrialRecord) -> Double?] = [selectionAccuracy] + testMetrics.map { $0.value }
    let means = values.map { value -> RichText in
      let mean = group.mean(value)
      guard let mean, let base = reference?.mean(value) else { return RichText(NumberText.percent(mean)) }
      return RichText(NumberText.percent(mean)).noting("(\(NumberText.signed(100 * (mean - base), 1)))")
    }
    return [RichText("\(group.included.count) of \(group.records.count)")] + means
  }
}
