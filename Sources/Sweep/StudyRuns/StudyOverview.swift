import Cluster
import Conclusions
import Coordination
import Documents
import Files
import Foundation
import Report
import Studies
import Terminal

/// What `heatsweep status` shows: the progress of a study, its conclusions, its report and its dashboard.
package struct StudyOverview: WatchedStatus {
  /// Completes the statuses of a study. Results take long to read, and are read again only if they have changed.
  package struct Reader {
    /// While the study runs, reading its results takes at most a tenth of the time.
    private static let pauseFactor = 9

    private let directory: URL
    private var last: (status: StudyStatus, results: Result<Results, any Error>, nextStart: ContinuousClock.Instant)?

    package init(directory: URL) {
      self.directory = directory
    }

    package mutating func overview(of status: StudyStatus) -> StudyOverview {
      // `status` must work whatever is wrong with the token; serving the page reports that.
      let link = (try? PageFiles.existing(for: .study(directory)))?.servedLink
      return StudyOverview(status: status, directory: directory.relativePath, results: results(at: status), link: link)
    }

    private mutating func results(at status: StudyStatus) -> Result<Results, any Error> {
      guard !status.isOnKubernetes else {
        let command = "heatsweep report \(directory.relativePath.shellWord)"
        // The command needs a running coordinator. Without one, the status has other advice.
        let fix = status.queue?.advice == nil ? "; to fetch those so far, run: \(command)" : ""
        return .failure(HeatsweepError("they are on the cluster\(fix)"))
      }
      let start = ContinuousClock.now
      if let last, status.isRunning, last.status.trials == status.trials || start < last.nextStart {
        return last.results
      }
      let results = Result { try Results(in: directory, at: status) }
      last = (status, results, .now + (.now - start) * Self.pauseFactor)
      return results
    }
  }

  fileprivate struct Results {
    /// More results take too long to analyze for a glance at a running study. Its last report is shown instead.
    private static let maxLiveResultCount = 200

    let rankings: [RankingTable]
    let conclusions: [Conclusion]
    let findings: Findings

    /// The report; `nil` if there is none.
    let report: URL?

    let isReportCurrent: Bool

    /// Whether these are the results of an earlier round.
    let isOutdated: Bool

    init(in url: URL, at status: StudyStatus) throws {
      let header = try StoreHeader(directory: url)
      let summary = StoredSummary(in: url)
      let isCurrent = summary?.isCurrent(for: header, in: url) == true
      isOutdated = summary != nil && !isCurrent && status.isRunning && status.trials.finished > Self.maxLiveResultCount
      if let summary, isCurrent || isOutdated {
        rankings = summary.rankings
        conclusions = summary.conclusions
        isReportCurrent = isCurrent
      } else {
        let directory = try StudyDirectory(url)
        rankings = directory.study.leaderboards(of: directory.records).compactMap(RankingTable.init)
        conclusions = directory.conclusions()
        isReportCurrent = directory.storedConclusions != nil
      }
      findings = Findings(conclusions, of: try StudyDirectory.study(of: header, in: url))
      let file = url.appending(path: StudyDirectory.reportFileName)
      report = FileManager.default.fileExists(atPath: file.path) ? file : nil
    }
  }

  private enum CodingKeys: CodingKey {
    case conclusions, verdict, report, dashboard
  }

  package let status: StudyStatus
  private let directory: String

  /// A failure if only a program with extensions can decode the study, or if the results are not here.
  private let results: Result<Results, any Error>

  /// The link of the dashboard; `nil` unless this user is serving it.
  private let link: PageLink?

  /// Returns the line that says how to see the dashboard of a study if no server is running.
  package static func dashboardAdvice(directory: String) -> String {
    "to see the dashboard, run: heatsweep status \(directory.shellWord) --web"
  }

  private var known: Results? { try? results.get() }

  package var resultLines: [String] {
    var lines = [link.map { "dashboard: \($0.outputText)" } ?? Self.dashboardAdvice(directory: directory)]
    if status.isOnKubernetes { lines = [] }
    if let known {
      if known.isOutdated { lines.append("as of the last report:") }
      lines += StudyReport.lines(known.findings.statusSentences(hasVerdict: status.hasVerdict))
      lines += known.rankings.flatMap(\.lines)
    }
    if case .failure(let error) = results { lines.append("no results are shown: \(error)") }
    if let reportLine { lines.append(reportLine) }
    // The directory may come from someone else.
    return lines.map { $0.sanitized(maxLength: 2000) }
  }

  private var reportLine: String? {
    guard let known else { return nil }
    if status.isRunning { return known.report.map { "report so far: \($0.path)" } }
    if let report = known.report, known.isReportCurrent { return "report: \(report.path)" }
    guard status.trials.finished > 0 else { return nil }
    let problem = known.report != nil ? "the report is out of date" : "there is no report"
    return "\(problem); to write it, run: heatsweep report \(directory.shellWord)"
  }

  /// Adds its fields to those of the status.
  package func encode(to encoder: any Encoder) throws {
    try status.encode(to: encoder)
    var container = encoder.container(keyedBy: CodingKeys.self)
    try container.encode(known?.conclusions ?? [], forKey: .conclusions)
    try container.encodeIfPresent(status.hasVerdict ? known?.findings.headline : nil, forKey: .verdict)
    try container.encodeIfPresent(known?.report?.path, forKey: .report)
    try container.encodeIfPresent(link?.outputURL, forKey: .dashboard)
  }
}
