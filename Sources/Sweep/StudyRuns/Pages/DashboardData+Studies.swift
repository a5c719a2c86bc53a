import Cluster
import Coordination
import Dashboard
import Documents
import Files
import Report
import Search
import Studies
import TrialResults

extension DashboardStudy {
  /// Describes a study, with the colors that its arms have in the report.
  package init(_ study: Study, directory: String) {
    let experiments: [Experiment] = study.experiments.map { experiment in
      let metrics = study.dashboardMetrics(of: experiment).map {
        Metric(name: $0.name, title: $0.title(in: experiment.source))
      }
      let arms: [Arm] = experiment.arms.enumerated().map { index, arm in
        func color(_ palette: Palette) -> String {
          palette.arms[index % palette.arms.count].css
        }

        return Arm(name: arm.name, lightColor: color(.light), darkColor: color(.dark))
      }
      return Experiment(
        name: experiment.name, arms: arms, metrics: metrics, settings: experiment.sweptSettings.map(Setting.init),
        isSearch: experiment.isSearch)
    }
    self.init(name: study.name, question: study.question, subset: study.subset?.description, experiments: experiments)
    self.directory = directory.shellWord
  }
}

extension Study {
  /// The maximum number of metrics per experiment in the dashboard. The report shows all metrics.
  private static let maxDashboardMetrics = 6

  /// Returns the metrics of the planned comparisons, or else the default metrics, and the accuracy if there is room.
  fileprivate func dashboardMetrics(of experiment: Experiment) -> [Metric] {
    let source = experiment.source
    let planned = plannedComparisons.filter { $0.experiment == experiment.name }.map(\.metric)
    // Metrics that a trial's result does not contain are only computed for the report.
    let available = planned.filter { !$0.needsTestSets(in: source) }
    let metrics = available.isEmpty ? Self.defaultMetrics(for: source).filter(experiment.evaluates) : available
    return Array((metrics + [source.accuracyMetric]).uniqued().prefix(Self.maxDashboardMetrics))
  }
}

extension DashboardStudy.Setting {
  fileprivate init(_ setting: SearchDimension) {
    let distribution = setting.distribution
    let scale: Spacing = distribution.isLogarithmic ? .logarithmic : .linear
    let spacing = distribution.bounds == nil ? .categories : scale
    self.init(
      name: setting.name, spacing: spacing, categories: distribution.choices.map(\.description),
      labels: setting.categoryLabels)
  }
}

extension DashboardLeaderboard {
  init(_ leaderboard: Leaderboard, records: [TrialRecord]) {
    let metric = leaderboard.ranking.metric
    var values: [String: Double] = [:]
    for record in records where record.trial.experiment.name == leaderboard.experiment.name {
      values[record.trial.id] = metric.value(of: record)
    }
    let configurations = leaderboard.ranking.configurations.prefix(Leaderboard.maxListedCount).map { configuration in
      let settings = leaderboard.values(of: configuration).map { ($0.name, $0.value.description) }
      return Configuration(
        name: leaderboard.name(of: configuration), trials: configuration.members.map(\.trial.id),
        settings: Dictionary(uniqueKeysWithValues: settings), value: configuration.value, loss: configuration.loss)
    }
    self.init(
      experiment: leaderboard.experiment.name, metric: metric.title, values: values, configurations: configurations)
    means = leaderboard.plotsConfigurations ? leaderboard.finalValues : nil
    title = leaderboard.title
  }
}

extension DashboardTrial {
  /// A stored trial, with the metrics that the dashboard shows for its experiment.
  package init(_ record: TrialRecord, _ stored: StoredTrial, in study: DashboardStudy) {
    let trial = record.trial
    // The dashboard lists every trial that has a `reason` as a problem. Pruned trials are not problems.
    let problem = record.state == .pruned ? nil : record.exclusionReason
    let reason = problem ?? (stored.state == .backoff ? stored.failureReason : nil)
    self.init(
      number: stored.number, id: stored.id, experiment: trial.experiment.name, arm: trial.arm.name,
      state: State(record, stored), worker: stored.worker, reason: reason?.firstLine)
    attempts = stored.attempts
    replicate = trial.replicate
    fold = trial.fold
    for metric in study.experiments.first(where: { $0.name == experiment })?.metrics ?? [] {
      guard let value = Metric(name: metric.name)?.value(of: record), value.isFinite else { continue }
      metrics[metric.name] = value.rounded(places: 4)
    }
    guard let result = record.result else { return }
    seconds = result.trainingSeconds + result.evaluationSeconds
    validationLoss = result.epochs.map { $0.validationLoss.rounded(places: 5) }
    validationAccuracy = result.epochs.map { $0.validationAccuracy.rounded(places: 4) }
  }
}

extension DashboardTrial.State {
  init(_ record: TrialRecord, _ stored: StoredTrial) {
    self =
      switch record.state {
      case .done: record.isIncluded ? .done : .excluded
      case .diverged: .diverged
      case .pruned: .pruned
      case .failed, .unreadable: .failed
      case .cancelled: .cancelled
      case .pending:
        switch stored.state {
        case .leased, .running: .running
        case .backoff: .retrying
        case .otherShard: .elsewhere
        default: .pending
        }
      }
  }
}
