import Cluster
import Coordination
import Dashboard
import Documents
import Files
import Foundation
import Report
import Search
import Studies
import TrialResults

extension DashboardStudy {
  package init(_ study: Study, directory: String) {
    self.init(
      name: study.name, question: study.question, subset: study.subset?.description,
      experiments: study.experiments.map(study.dashboardExperiment), shellQuotedDirectory: directory.shellWord)
  }
}

extension Study {
  /// The maximum number of metrics per experiment in the dashboard. The report shows all metrics.
  private static let maxDashboardMetrics = 6

  /// Returns the metrics of the planned comparisons, or else the default metrics, and the accuracy if there is room.
  package func dashboardMetrics(of experiment: Experiment) -> [Metric] {
    let source = experiment.source
    let planned = plannedComparisons.filter { $0.experiment == experiment.name }.map(\.metric)
    // External test sets follow when all trials have ended.
    let available = planned.filter { !$0.scope.contains(.external) }
    let metrics = available.isEmpty ? Self.defaultMetrics(for: source).filter(experiment.evaluates) : available
    return Array((metrics + [source.accuracyMetric]).uniqued().prefix(Self.maxDashboardMetrics))
  }

  fileprivate func dashboardExperiment(_ experiment: Experiment) -> DashboardStudy.Experiment {
    let arms = experiment.arms.enumerated().map { index, arm in
      // An arm has the same colors as in the report.
      let color = { (palette: Palette) in palette.arms[index % palette.arms.count].css }
      return DashboardStudy.Arm(name: arm.name, lightColor: color(.light), darkColor: color(.dark))
    }
    let metrics = dashboardMetrics(of: experiment).map { metric in
      DashboardStudy.Metric(name: metric.name, title: metric.title(in: experiment.source))
    }
    return DashboardStudy.Experiment(
      name: experiment.name, arms: arms, metrics: metrics,
      settings: experiment.sweptSettings.map { DashboardStudy.Setting($0, of: experiment) },
      isSearch: experiment.isSearch,
      label: experiment.source.labelCount > 1 ? experiment.source.label : nil)
  }
}

extension DashboardStudy.Setting {
  /// Describes a hyperparameter that is searched, as the axis of a plot.
  fileprivate init(_ hyperparameter: SearchDimension, of experiment: Studies.Experiment) {
    let distribution = hyperparameter.distribution
    let numericScale: DashboardStudy.Setting.Spacing = distribution.isLogarithmic ? .logarithmic : .linear
    self.init(
      name: hyperparameter.name, title: experiment.title(ofSetting: hyperparameter.name),
      spacing: distribution.bounds == nil ? .categories : numericScale,
      categories: distribution.choices.map(\.description), labels: hyperparameter.categoryLabels)
  }
}

extension DashboardLeaderboard {
  init(_ leaderboard: Leaderboard, records: [TrialRecord]) {
    let metric = leaderboard.ranking.metric
    var valuesByTrial: [String: Double] = [:]
    for record in records where record.trial.experiment.name == leaderboard.experiment.name {
      valuesByTrial[record.trial.id] = record.selectionValue
    }
    let best = leaderboard.ranking.configurations.prefix(Leaderboard.maxListedCount).map { configuration in
      let hyperparameters = leaderboard.values(of: configuration).map { ($0.name, $0.value.description) }
      return DashboardLeaderboard.Configuration(
        name: leaderboard.name(of: configuration), trials: configuration.members.map(\.trial.id),
        settings: Dictionary(uniqueKeysWithValues: hyperparameters), value: configuration.value,
        loss: configuration.loss)
    }
    let meansByConfiguration = leaderboard.plotsMeansOverFolds ? leaderboard.representativeValues : nil
    self.init(
      experiment: leaderboard.experiment.name, metric: metric.title, values: valuesByTrial, configurations: best,
      means: meansByConfiguration, title: leaderboard.title)
  }
}

extension TrialRecord {
  /// Returns the trial's row in the dashboard, without its hyperparameters.
  /// - Parameter stored: the trial's scheduling state.
  package func dashboardRow(_ stored: StoredTrial, metrics: [Metric], in table: OutcomeTable) -> DashboardTrial {
    // The dashboard lists every trial that has a `reason` as a problem. Pruned trials are not problems.
    let problem = state == .pruned || isUsable ? nil : exclusionReason
    let reason = problem ?? (stored.state == .backoff ? stored.failureReason : nil)
    var row = DashboardTrial(
      number: stored.number, id: stored.id, experiment: trial.experiment.name, arm: trial.armName,
      state: DashboardTrial.State(self, stored), worker: stored.worker, reason: reason?.firstLine)
    row.attempts = stored.attempts
    row.replicate = trial.replicate
    row.fold = trial.fold
    for metric in metrics {
      guard let value = table.value(of: metric, for: self), value.isFinite else { continue }
      row.metrics[metric.name] = value.rounded(places: 4)
    }
    row.seconds = result.map { $0.trainingSeconds + $0.evaluationSeconds }
    row.trainingLoss = epochs.map { $0.trainingLoss.rounded(places: 5) }
    row.validationLoss = epochs.map { $0.validationLoss.rounded(places: 5) }
    row.validationAccuracy = epochs.map { $0.validationAccuracy.rounded(places: 4) }
    return row
  }
}

extension DashboardTrial.State {
  fileprivate init(_ record: TrialRecord, _ stored: StoredTrial) {
    self =
      switch record.state {
      case .done: record.isUsable ? .done : .excluded
      case .diverged: .diverged
      case .pruned: .pruned
      case .failed, .unreadable: .failed
      case .cancelled: .cancelled
      case .pending:
        switch stored.state {
        case .leased, .running: .running
        case .backoff: .retrying
        case .pending, .done, .failed, .cancelled: .pending
        }
      }
  }
}

extension DashboardConclusion {
  /// - Parameter html: the page of the report.
  package init(_ screen: FirstScreen, html: String, directory: URL) {
    self.init(
      finding: screen.finding.first ?? "", sentences: Array(screen.finding.dropFirst()),
      table: DashboardTable(screen.table), warnings: screen.warnings,
      nextStep: "\(screen.nextStep) `\(screen.command(with: StudyPaths(in: directory.absoluteURL)))`",
      report: html)
  }
}

extension DashboardTable {
  init(_ table: ResultTable) { self.init(caption: table.caption, rows: table.rows) }
}
