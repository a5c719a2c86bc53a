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
  /// The maximum number of metrics per experiment. The report shows all metrics.
  private static let maxMetrics = 6

  /// A study with the colors of the report and, per experiment, the metrics of the planned comparisons or the default
  /// metrics.
  package init(_ study: Study, directory: String) {
    let experiments: [Experiment] = study.experiments.map { experiment in
      let planned = study.plannedComparisons.filter { $0.experiment == experiment.name }.map(\.metric)
        // The others are computed for the report.
        .filter { !$0.needsTestSets(in: experiment.source) }
      let source = experiment.source
      let candidates = planned.isEmpty ? Study.defaultMetrics(for: source).filter(experiment.evaluates) : planned
      let shown = (candidates + [source.accuracyMetric]).uniqued().prefix(Self.maxMetrics)
      let metrics: [Metric] = shown.map { Metric(name: $0.name, title: $0.title(in: source)) }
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

extension DashboardStudy.Setting {
  fileprivate init(_ setting: SearchDimension) {
    let distribution = setting.distribution
    let spacing: Spacing =
      distribution.bounds == nil ? .categories : distribution.isLogarithmic ? .logarithmic : .linear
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
  /// A stored trial, with the metrics that the page shows for its experiment.
  package init(_ record: TrialRecord, _ stored: StoredTrial, in study: DashboardStudy) {
    let trial = record.trial
    // The page lists trials with a reason as problems.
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
