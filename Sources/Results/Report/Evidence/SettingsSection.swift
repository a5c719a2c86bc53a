import Conclusions
import Documents
import Images
import Search
import Statistics
import Studies
import TrialResults

/// The results of a hyperparameter search: the best configurations, and the effects of the settings. Both are
/// descriptive, without hypothesis tests.
struct SettingsSection {
  let analysis: Analysis
  let isInterim: Bool

  /// The section; empty without a search.
  var section: Section {
    let searches = analysis.experiments.compactMap { SweepAnalysis($0, isInterim: isInterim) }
    let blocks = searches.flatMap { sweep -> [Block] in
      let heading: [Block] = analysis.experiments.count > 1 ? [.heading("Experiment \(sweep.experiment.name)")] : []
      let tables = [sweep.winners, sweep.ranking, sweep.effects].compactMap(\.self).map(Block.table)
      return heading + [SettingsFigure(experiment: sweep.experiment).figure].blocks + tables
    }
    return Section(
      id: "settings", title: "Effects of the settings", style: analysis.tasks[0].hasLabels ? .collapsed : .plain,
      blocks: blocks)
  }
}

/// An experiment's trials, grouped by the values of their searched settings.
private struct SweepAnalysis {
  /// Finished trials that share a configuration, or a value of one setting.
  struct Group {
    let name: String
    let records: [TrialRecord]

    /// The group's mean of the validation metric used for ranking, or `nil` if it has no trials. Diverged and failed
    /// trials count as chance level.
    let validationValue: Double?

    var usable: [TrialRecord] { records.filter(\.isUsable) }
    var modelCountText: String { "\(usable.count) of \(records.count)" }
  }

  private static let maxRankedCount = 10

  let experiment: ExperimentAnalysis
  private let records: [TrialRecord]

  /// Whether trials are still pending. If so, test results are left out, so that they cannot influence when the user
  /// stops the study.
  private let isInterim: Bool

  /// Returns `nil` if the experiment is not a search, or has no trained model.
  init?(_ experiment: ExperimentAnalysis, isInterim: Bool) {
    guard experiment.settings.isSearch, !experiment.leaderboard.ranking.configurations.isEmpty else { return nil }
    self.experiment = experiment
    self.isInterim = isInterim
    records = experiment.arms.flatMap(\.records).filter { $0.hasKnownOutcome && !$0.trial.repeatsWinner }
  }

  private var leaderboard: Leaderboard { experiment.leaderboard }

  private var metric: SelectionMetric { leaderboard.ranking.metric }

  private var testMetrics: [Metric] {
    guard !isInterim, records.allSatisfy(\.trial.isTested) else { return [] }
    return [experiment.source.accuracyMetric] + [Metric.robustAccuracy].filter(experiment.hasValues)
  }

  // MARK: Configurations

  /// The table of each arm's winning configuration, or `nil` unless the experiment has several arms and at least one of
  /// them is a search.
  var winners: Table? {
    let rows = leaderboard.winningSettings.map { [RichText($0.arm), RichText($0.fields)] }
    guard experiment.arms.count > 1, !rows.isEmpty else { return nil }
    return Table(
      caption: "The winner of each search, as fields of its arm or as an item of start_from.",
      columns: [.text("arm"), .text("settings")],
      rows: rows)
  }

  var ranking: Table {
    let all = leaderboard.ranking.configurations
    let limit = all.count > Self.maxRankedCount ? "The best \(Self.maxRankedCount) of \(all.count)" : "All"
    let rows = all.prefix(Self.maxRankedCount).map { configuration -> [RichText] in
      let values = leaderboard.settings.map { leaderboard.value(of: $0, in: configuration) }
      let group = Group(
        name: leaderboard.name(of: configuration), records: configuration.trials.filter(\.hasKnownOutcome),
        validationValue: configuration.value)
      let results = [RichText(configuration.modelCountText)] + meanCells(group) + [RichText(configuration.lossText)]
      return [RichText(group.name)] + values.map { RichText($0?.shortText ?? "–") } + results
    }
    let settings = leaderboard.settings.map { Table.Column.text(leaderboard.title(of: $0), isHiddenOnPhones: true) }
    let notes = (metric == .score ? " The score is \(experiment.settings.scoreDefinition)." : "") + missingModelNote
    let loss = Table.Column.number("validation loss", isHiddenOnPhones: true)
    return Table(
      caption:
        "\(limit) configurations with a model, by \(metric.title) and then by validation loss.\(notes)",
      columns: [.text("configuration")] + settings + meanColumns + [loss], rows: rows)
  }

  // MARK: Effects

  var effects: Table {
    let bySetting = leaderboard.settings.map { (field: leaderboard.title(of: $0), groups: groups(by: $0)) }
    return Table(
      caption: """
        Means of the models with each value of a setting, over all values of the other settings.\(missingModelNote)
        """,
      columns: [.text("setting and value")] + meanColumns,
      rows: bySetting.flatMap { field, groups in
        groups.indices.map { index in
          [RichText("\(field): \(groups[index].name)"), RichText(groups[index].modelCountText)]
            + meanCells(groups[index], reference: index > 0 ? groups[0] : nil)
        }
      })
  }

  /// Groups the trials by their value of a setting: one group per value of a categorical setting, or up to three groups
  /// (low, middle, high) for a numeric range.
  private func groups(by setting: SearchDimension) -> [Group] {
    let values = records.map { $0.trial.value(of: setting) }

    func group(_ name: String, where isMember: (SettingValue) -> Bool) -> Group {
      let members = records.indices.filter { values[$0].map(isMember) ?? false }.map { records[$0] }
      return Group(name: name, records: members, validationValue: members.meanSelectionValue)
    }

    if case .categorical(let categories) = setting.distribution {
      return categories.map { category in group(category.shortText) { $0 == category } }
    }
    let numbers = Set(values.compactMap { $0?.number }).sorted()
    return (0..<3).compactMap { third in
      let part = numbers[(numbers.count * third / 3)..<(numbers.count * (third + 1) / 3)]
      guard let low = part.first, let high = part.last else { return nil }
      let name = [low, high].map { NumberText.significant($0) }.uniqued().joined(separator: " to ")
      return group(name) { $0.number.map((low...high).contains) ?? false }
    }
  }

  /// A sentence, with a leading space, that explains how pruned, excluded and failed trials are counted. Empty if all
  /// models are usable.
  private var missingModelNote: String {
    guard !records.allSatisfy(\.isUsable) else { return "" }
    let kinds = records.contains { $0.state == .pruned } ? "a pruned or excluded" : "an excluded"
    return """
       On validation images, \(kinds) model counts with its value, and a diverged or failed one as chance; test \
      results are those of the other models.
      """
  }

  private var meanColumns: [Table.Column] {
    [.number("models", "usable, of the finished trials", isHiddenOnPhones: true), .number(metric.title)]
      + testMetrics.map { .number(($0 == .testAccuracy ? "" : "test ") + $0.phrase(in: experiment.source)) }
  }

  /// Returns the cells with a group's mean validation and test metrics.
  /// - Parameter reference: if not `nil`, each cell also shows the difference from this group, in percentage points.
  private func meanCells(_ group: Group, reference: Group? = nil) -> [RichText] {
    let values: [(Group) -> Double?] =
      [\.validationValue]
      + testMetrics.map { metric in { $0.usable.mean { experiment.mainReference.table.value(of: metric, for: $0) } } }
    return values.map { value -> RichText in
      let mean = value(group)
      guard let mean, let base = reference.flatMap(value) else { return RichText(NumberText.percent(mean)) }
      return RichText(NumberText.percent(mean)).noting("(\(NumberText.signed(100 * (mean - base), 1)))")
    }
  }
}
