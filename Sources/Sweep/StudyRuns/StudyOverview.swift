import Cluster
import Conclusions
import Coordination
import Files
import Foundation
import Report
import Terminal

/// What `heatsweep status` shows: the progress of a study, its conclusions, its report and its dashboard.
package struct StudyOverview: WatchedStatus {
  /// Adds the results of a study to each of its statuses. They take long to read, so that they are cached.
  package struct Reader {
    private let directory: URL
    private var cached: (trials: StudyStatus.TrialCounts, results: Results)?
    private var throttle = Throttle()

    package init(directory: URL) {
      self.directory = directory
    }

    package mutating func overview(of status: StudyStatus) -> StudyOverview {
      // `status` must work even if the dashboard's access token is damaged; its server reports that.
      let link = (try? PageFiles.existing(for: .study(directory)))?.servedLink
      return StudyOverview(status: status, directory: directory.relativePath, results: results(at: status), link: link)
    }

    private mutating func results(at status: StudyStatus) -> LoadResult {
      guard !status.isOnKubernetes else { return .onKubernetes }
      let needsReload = !status.isRunning || (cached?.trials != status.trials && throttle.isReady)
      if let cached, !needsReload { return .read(cached.results) }
      do {
        let start = ContinuousClock.now
        let results = try Results(in: directory, at: status)
        throttle.recordWork(lasting: .now - start)
        cached = (status.trials, results)
        return .read(results)
      } catch {
        return .unreadable(error)
      }
    }
  }

  fileprivate enum LoadResult {
    case read(Results)

    /// The results are on a Kubernetes volume, and have not been fetched.
    case onKubernetes

    /// The results cannot be read, for example since the study uses custom losses or models of a custom executable.
    case unreadable(any Error)
  }

  fileprivate struct Results {
    /// Where the results come from.
    enum Origin {
      case currentReport

      /// A report that lacks the latest trials.
      case earlierReport

      /// An analysis of the stored trials, since there is no current report.
      case liveAnalysis
    }

    /// With more results, the analysis would delay the status of a running study, so its last report is shown.
    private static let maxLiveResultCount = 200

    let rankings: [RankingTable]
    let conclusions: [Conclusion]
    let executiveSummary: ExecutiveSummary

    /// The report; `nil` if there is none.
    let report: URL?

    let origin: Origin

    /// Reads the results from the report, which is written first if the study has ended without a current one.
    init(in url: URL, at status: StudyStatus) throws {
      let header = try StoreHeader(directory: url)
      let summary = StoredSummary(in: url)
      let isCurrent = summary?.isCurrent(for: header, in: url) == true
      let isTooLargeToAnalyze = status.isRunning && status.trials.finished > Self.maxLiveResultCount
      if let summary, isCurrent || isTooLargeToAnalyze {
        rankings = summary.rankings
        conclusions = summary.conclusions
        origin = isCurrent ? .currentReport : .earlierReport
      } else {
        let directory = try StudyDirectory(url)
        rankings = directory.study.leaderboards(of: directory.records).compactMap(RankingTable.init)
        let reported = directory.updateReport()
        conclusions = reported ?? directory.report().conclusions
        origin = reported == nil ? .liveAnalysis : .currentReport
      }
      executiveSummary = ExecutiveSummary(conclusions, of: try StudyDirectory.study(of: header, in: url))
      let file = OutputEntry.report.url(in: url)
      report = FileManager.default.fileExists(atPath: file.path) ? file : nil
    }
  }

  private enum CodingKeys: CodingKey {
    case conclusions, verdict, report, dashboard
  }

  package let status: StudyStatus
  private let directory: String
  private let results: LoadResult

  /// The link of the dashboard; `nil` unless this user is serving it.
  private let link: PageLink?

  /// Returns the line that says how to see the dashboard of a study if no server is running.
  package static func dashboardAdvice(directory: String) -> String {
    "to see the dashboard, run: heatsweep status \(directory.shellWord) --web"
  }

  private var loaded: Results? { if case .read(let loaded) = results { loaded } else { nil } }

  package var resultLines: [String] {
    var lines = [link.map { "dashboard: \($0.outputText)" } ?? Self.dashboardAdvice(directory: directory)]
    switch results {
    case .onKubernetes:
      // `heatsweep report` needs a running coordinator. Without one, the status of the jobs already has a hint.
      let hint = "; to fetch those so far, run: heatsweep report \(directory.shellWord)"
      lines = ["no results are shown: they are on the cluster\(status.queue?.advice == nil ? hint : "")"]
    case .unreadable(let error): lines.append("no results are shown: \(error)")
    case .read(let loaded):
      if loaded.origin == .earlierReport { lines.append("as of the last report:") }
      lines += StudyReport.lines(loaded.executiveSummary.statusSentences(hasVerdict: status.hasVerdict))
      lines += loaded.rankings.flatMap(\.lines)
    }
    if let reportLine { lines.append(reportLine) }
    // The directory is untrusted input, so control characters are removed.
    return lines.map { $0.sanitized(maxLength: 2000) }
  }

  private var reportLine: String? {
    guard let loaded else { return nil }
    if status.isRunning { return loaded.report.map { "report so far: \($0.path)" } }
    if let report = loaded.report, loaded.origin == .currentReport { return "report: \(report.path)" }
    guard status.trials.finished > 0 else { return nil }
    let problem = loaded.report != nil ? "the report is out of date" : "there is no report"
    return "\(problem); to write it, run: heatsweep report \(directory.shellWord)"
  }

  /// Encodes the status, and the `CodingKeys` in the same JSON object.
  package func encode(to encoder: any Encoder) throws {
    try status.encode(to: encoder)
    var container = encoder.container(keyedBy: CodingKeys.self)
    try container.encode(loaded?.conclusions ?? [], forKey: .conclusions)
    try container.encodeIfPresent(status.hasVerdict ? loaded?.executiveSummary.text : nil, forKey: .verdict)
    try container.encodeIfPresent(loaded?.report?.path, forKey: .report)
    try container.encodeIfPresent(link?.outputURL, forKey: .dashboard)
  }
}
