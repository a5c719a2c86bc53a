import Cluster
import Conclusions
import Coordination
import Files
import Foundation
import Report
import Terminal

/// What `heatsweep status` shows: the progress of a study, its conclusions, its report and its dashboard.
package struct StudyOverview: WatchedStatus {
  private enum CodingKeys: CodingKey {
    case choices, objections, verdict, report, dashboard
  }

  package let status: StudyStatus
  private let directory: String

  /// The results, or why they cannot be read; `nil` while they are on a Kubernetes volume.
  private let results: Result<ResultsSummary, any Error>?

  /// The link of the dashboard; `nil` unless this user is serving it.
  private let link: WebUILink?

  /// Returns the line that says how to see the dashboard of a study if no server is running.
  package static func dashboardHint(directory: String) -> String {
    "to see the dashboard, run: heatsweep status \(directory.shellWord) --web"
  }

  private var summary: ResultsSummary? { try? results?.get() }

  package var resultLines: [String] {
    let dashboardLine = link.map { "dashboard: \($0.stdoutText)" } ?? Self.dashboardHint(directory: directory)
    var lines: [String]
    switch results {
    case nil:
      // `heatsweep report` needs a running coordinator. Without one, `queue.advice` already says what to do.
      let hint = "; to fetch the partial results, run: heatsweep report \(directory.shellWord)"
      lines = ["no results are shown: they are on the cluster" + (status.queue?.advice == nil ? hint : "")]
    case .failure(let error): lines = [dashboardLine, "no results are shown: \(error)"]
    case .success(let summary):
      lines = [dashboardLine] + (summary.origin == .earlierReport ? ["as of the last report:"] : [])
      let screen = summary.contents.firstScreen
      lines += summary.contents.rankings.flatMap(\.lines)
      if status.hasVerdict {
        lines += TerminalText.lines(summary.contents.otherFindings)
        lines += [""] + screen.lines(with: StudyPaths(in: URL(filePath: directory))) + [""]
      } else {
        lines += TerminalText.lines(
          summary.contents.choices.map { "predict and export currently use \($0.trials.shortList(maxCount: 3))" })
      }
    }
    if let reportLine { lines.append(reportLine) }
    // The directory is untrusted input, so control characters are replaced.
    return lines.map { $0.sanitized(maxLength: 2000) }
  }

  private var reportLine: String? {
    guard let summary else { return nil }
    if status.isRunning { return summary.reportFile.map { "report so far: \($0.path)" } }
    if let report = summary.reportFile, summary.origin == .currentReport { return "report: \(report.path)" }
    guard status.trials.finished > 0 else { return nil }
    let problem = summary.reportFile != nil ? "the report is out of date" : "there is no report"
    return "\(problem); to write it, run: heatsweep report \(directory.shellWord)"
  }

  /// Encodes the status, and the `CodingKeys` in the same JSON object.
  package func encode(to encoder: any Encoder) throws {
    try status.encode(to: encoder)
    var container = encoder.container(keyedBy: CodingKeys.self)
    try container.encode(summary?.contents.choices ?? [], forKey: .choices)
    try container.encode(summary?.contents.objections ?? [], forKey: .objections)
    try container.encodeIfPresent(status.hasVerdict ? summary?.contents.firstScreen.text : nil, forKey: .verdict)
    try container.encodeIfPresent(summary?.reportFile?.path, forKey: .report)
    try container.encodeIfPresent(link?.stdoutURL, forKey: .dashboard)
  }
}

extension StudyOverview {
  /// Adds the results of a study to each of its statuses. They take long to read, so they are cached.
  package struct Reader {
    private let directory: URL
    private var cached: (trials: StudyStatus.TrialCounts, results: ResultsSummary)?
    private var throttle = Throttle()

    package init(directory: URL) {
      self.directory = directory
    }

    package mutating func overview(of status: StudyStatus) -> StudyOverview {
      // `status` must work even if the dashboard's access token is damaged; its server reports that.
      let link = (try? WebServerState.existing(for: .study(directory)))?.runningServerLink
      let results = status.isActiveOnKubernetes ? nil : Result { try self.results(at: status) }
      return StudyOverview(status: status, directory: directory.relativePath, results: results, link: link)
    }

    private mutating func results(at status: StudyStatus) throws -> ResultsSummary {
      let needsReload = !status.isRunning || (cached?.trials != status.trials && throttle.isReady)
      if let cached, !needsReload { return cached.results }
      let start = ContinuousClock.now
      let results = try ResultsSummary(in: directory, status: status)
      throttle.recordWork(lasting: .now - start)
      cached = (status.trials, results)
      return results
    }
  }
}
