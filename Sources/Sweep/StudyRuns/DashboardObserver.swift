import Cluster
import Coordination
import Dashboard
import Documents
import Files
import Foundation
import Report
import Studies

/// Shows a study in the dashboard, from before the coordinator starts until after it has ended.
package final class DashboardObserver: StudyObserver {
  private let server: DashboardServer
  private let directory: URL
  private let address: WebAddress
  private let heatmapProvider: HeatmapRenderer.HeatmapProvider?
  private var trialWatcher: StudyWatcher?
  private var heatmapWatcher: StudyWatcher?
  private var status: StudyStatus?

  /// Starts the web server, so that a port in use is reported before any training starts.
  /// - Parameter heatmapProvider: `nil` for the same heatmaps as in the report.
  package init(
    at address: WebAddress, directory: URL, heatmapProvider: HeatmapRenderer.HeatmapProvider? = nil
  ) throws {
    self.address = address
    self.directory = directory
    self.heatmapProvider = heatmapProvider
    server = try DashboardServer(at: address)
  }

  /// Shows the study, whose output directory must be locked by this process. Returns the URL to open.
  package func open() throws -> String {
    let token = address.isLoopback ? nil : try AccessToken.loadOrCreate(in: directory)
    let results = try StudyDirectory(directory)
    let study = DashboardStudy(results.study)
    server.open(study, token: token, reportStyle: StudyReport.style, logs: StudyLogs(of: directory))
    trialWatcher = StudyWatcher(directory) { [server] in
      return { changes, _ in
        let trials = changes.map { DashboardTrial(results.record(of: $0), $0, in: study) }
        server.publish(.trials(trials))
      }
    }
    // Heatmaps have a thread of their own, since rendering them may take long while all cores are training.
    heatmapWatcher = StudyWatcher(directory) { [server, heatmapProvider] in
      var renderer = HeatmapRenderer(server, results, heatmapProvider)
      return { renderer.update($0, until: $1) }
    }
    return server.url(token: token)
  }

  package func handle(_ event: Event, status: StudyStatus) {
    if case .ended = event { publish(status) }
  }

  package func refresh(_ status: StudyStatus) {
    if status.time >= (self.status?.time ?? 0) + 1 { publish(status) }
  }

  /// Publishes a status with the run state `running`. After the study has ended, `finish` publishes the final state.
  private func publish(_ status: StudyStatus) {
    self.status = status
    server.publish(.status(status, .running))
  }

  /// Shows the last results and how the sweep ended. Takes up to 25 seconds. The server keeps running.
  package func finish(_ runState: StudyState, _ conclusion: DashboardConclusion? = nil) {
    if let conclusion { server.publish(.conclusion(conclusion)) }
    trialWatcher?.finish(within: 15)
    heatmapWatcher?.finish(within: conclusion != nil || runState == .complete ? 10 : 2)
    if let status { server.publish(.status(status, runState)) }
  }

  package func close() {
    server.close()
  }
}

extension AccessToken {
  /// The token stored in an output directory, created if there is none, so that it stays the same when a study is
  /// resumed.
  package static func loadOrCreate(in directory: URL) throws -> AccessToken {
    let path = directory.appending(path: "web-token").path
    if let text = try SecretFile.read(path) {
      guard let token = AccessToken(text.trimmingCharacters(in: .newlines)) else {
        throw HeatsweepError("\(path): expected 64 hexadecimal digits; remove the file to create a new token")
      }
      return token
    }
    let token = AccessToken()
    try SecretFile.write(token.text + "\n", to: path)
    return token
  }
}

/// Renders the heatmaps of the models that were finished last, one model per update, while the page is open in a
/// browser.
package struct HeatmapRenderer {
  package typealias HeatmapProvider = @Sendable (Trial) throws -> [ClassHeatmap]

  private let server: DashboardServer
  private let results: StudyDirectory
  private let heatmapProvider: HeatmapProvider?

  /// The models that have finished last, the newest at the end.
  private var latestModels: [(record: TrialRecord, isRendered: Bool)] = []

  private var nextStart = ContinuousClock.now

  init(_ server: DashboardServer, _ results: StudyDirectory, _ heatmapProvider: HeatmapProvider?) {
    self.server = server
    self.results = results
    self.heatmapProvider = heatmapProvider
    // Lowers the priority of this thread, since training is more important. On Linux, 0 stands for the calling thread,
    // not for the process.
    setpriority(__priority_which_t(PRIO_PROCESS.rawValue), 0, 10)
  }

  /// - Parameter deadline: the time by which the last update must end; `nil` for all other updates.
  mutating func update(_ changes: [StoredTrial], until deadline: ContinuousClock.Instant?) {
    let trained = changes.map(results.record(of:)).filter { $0.state == .done }
    latestModels = (latestModels + trained.map { ($0, false) }).suffix(DashboardState.maxModels)
    if let deadline {
      // Training has ended, so the cores are free to render all remaining models.
      for index in latestModels.indices where !latestModels[index].isRendered && server.hasViewers && .now < deadline {
        render(index)
      }
    } else if server.hasViewers, .now >= nextStart, let newest = latestModels.lastIndex(where: { !$0.isRendered }) {
      let start = ContinuousClock.now
      render(newest)
      // Renders for at most a sixth of the time, since training needs the cores.
      nextStart = .now + (.now - start) * 5
    }
  }

  private mutating func render(_ modelIndex: Int) {
    latestModels[modelIndex].isRendered = true
    let record = latestModels[modelIndex].record
    let trial = record.trial
    // Files that cannot be read are skipped; the report lists them.
    let heatmaps = (try? heatmapProvider?(trial) ?? ClassHeatmap.all(of: record, in: results.modelsDirectory)) ?? []
    let dashboardHeatmaps = heatmaps.map {
      DashboardHeatmap(
        trial: trial.id, experiment: trial.experiment.name, arm: trial.arm.name, className: $0.className,
        fractionInside: $0.fractionInside, width: $0.format.width, height: $0.format.height, png: $0.png)
    }
    server.publish(.heatmaps(dashboardHeatmaps))
  }
}

extension DashboardStudy {
  /// The maximum number of metrics per experiment. The report shows all metrics.
  private static let maxMetrics = 6

  /// A study with the colors of the report and, per experiment, the metrics of the planned comparisons or the default
  /// metrics.
  package init(_ study: Study) {
    let experiments: [Experiment] = study.experiments.map { experiment in
      let planned = study.plannedComparisons.filter { $0.experiment == experiment.name }.map(\.metric)
        // The others are computed for the report.
        .filter(\.scope.isEmpty)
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
      return Experiment(name: experiment.name, arms: arms, metrics: metrics)
    }
    self.init(name: study.name, question: study.question, subset: study.subset?.description, experiments: experiments)
  }
}

extension DashboardTrial {
  /// A stored trial, with the metrics that the page shows for its experiment.
  package init(_ record: TrialRecord, _ stored: StoredTrial, in study: DashboardStudy) {
    let trial = record.trial
    let reason = record.exclusionReason ?? (stored.state == .backoff ? stored.failureReason : nil)
    self.init(
      number: stored.number, id: stored.id, experiment: trial.experiment.name, arm: trial.arm.name,
      state: State(record, stored), worker: stored.worker, reason: reason?.firstLine)
    attempts = stored.attempts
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
      case .failed, .unreadable: .failed
      case .cancelled: .cancelled
      case .pending:
        switch stored.state {
        case .leased, .running: .running
        case .backoff: .retrying
        case .otherShard: .elsewhere
        default: .waiting
        }
      }
  }
}
