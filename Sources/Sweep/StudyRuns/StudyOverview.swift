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
    /// While the study runs, reading its results takes at most a tenth of the time.
    private static let pauseFactor = 9

    private let directory: URL
    private var last: (status: StudyStatus, results: Availability, nextStart: ContinuousClock.Instant)?

    package init(directory: URL) {
      self.directory = directory
    }

    package mutating func overview(of status: StudyStatus) -> StudyOverview {
      // `status` must work even if the dashboard's access token is damaged; its server reports that.
      let link = (try? PageFiles.existing(for: .study(directory)))?.servedLink
      return StudyOverview(status: status, directory: directory.relativePath, results: results(at: status), link: link)
    }

    private mutating func results(at status: StudyStatus) -> Availability {
      guard !status.isOnKubernetes else { return .onCluster }
      let start = ContinuousClock.now
      if let last, status.isRunning, last.status.trials == status.trials || start < last.nextStart {
        return last.results
      }
      do {
        let results = Availability.read(try Results(in: directory, at: status))
        last = (status, results, .now + (.now - start) * Self.pauseFactor)
        return results
      } catch {
        return .unreadable(error)
      }
    }
  }

  fileprivate enum Availability {
    case read(Results)
    case onCluster

    /// The results cannot be read, for example since the study needs extensions that this program lacks.
    case unreadable(any Error)
  }

  fileprivate struct Results {
    /// Where the results come from.
    enum Origin {
      case currentReport

      /// A report that lacks the latest trials.
      case earlierReport

      /// The stored trials, of which there is no current report.
      case trials
    }

    /// More results take too long to analyze for a glance at a running study. Its last report is shown instead.
    private static let maxLiveResultCount = 200

    let rankings: [RankingTable]
    let conclusions: [Conclusion]
    let findings: ExecutiveSummary

    /// The report; `nil` if there is none.
    let report: URL?

    let origin: Origin

    init(in url: URL, at status: StudyStatus) throws {
      let header = try StoreHeader(directory: url)
      let summary = StoredSummary(in: url)
      let isCurrent = summary?.isCurrent(for: header, in: url) == true
      if let summary, isCurrent || (status.isRunning && status.trials.finished > Self.maxLiveResultCount) {
        rankings = summary.rankings
        conclusions = summary.conclusions
        origin = isCurrent ? .currentReport : .earlierReport
      } else {
        let directory = try StudyDirectory(url)
        rankings = directory.study.leaderboards(of: directory.records).compactMap(RankingTable.init)
        conclusions = directory.conclusions()
        origin = directory.storedConclusions == nil ? .trials : .currentReport
      }
      findings = ExecutiveSummary(conclusions, of: try StudyDirectory.study(of: header, in: url))
      let file = url.appending(path: StudyDirectory.reportFileName)
      report = FileManager.default.fileExists(atPath: file.path) ? file : nil
    }
  }

  private enum CodingKeys: CodingKey {
    case conclusions, verdict, report, dashboard
  }

  package let status: StudyStatus
  private let directory: String
  private let results: Availability

  /// The link of the dashboard; `nil` unless this user is serving it.
  private let link: PageLink?

  /// Returns the line that says how to see the dashboard of a study if no server is running.
  package static func dashboardAdvice(directory: String) -> String {
    "to see the dashboard, run: heatsweep status \(directory.shellWord) --web"
  }

  private var known: Results? { if case .read(let known) = results { known } else { nil } }

  package var resultLines: [String] {
    var lines = [link.map { "dashboard: \($0.outputText)" } ?? Self.dashboardAdvice(directory: directory)]
    switch results {
    case .onCluster:
      // The command needs a running coordinator. Without one, the status has other advice.
      let fix =
        status.queue?.advice == nil ? "; to fetch those so far, run: heatsweep report \(directory.shellWord)" : ""
      lines = ["no results are shown: they are on the cluster\(fix)"]
    case .unreadable(let error): lines.append("no results are shown: \(error)")
    case .read(let known):
      if known.origin == .earlierReport { lines.append("as of the last report:") }
      lines += StudyReport.lines(known.findings.statusSentences(hasVerdict: status.hasVerdict))
      lines += known.rankings.flatMap(\.lines)
    }
    if let reportLine { lines.append(reportLine) }
    // The directory may come from someone else.
    return lines.map { $0.sanitized(maxLength: 2000) }
  }

  private var reportLine: String? {
    guard let known else { return nil }
    if status.isRunning { return known.report.map { "report so far: \($0.path)" } }
    if let report = known.report, known.origin == .currentReport { return "report: \(report.path)" }
    guard status.trials.finished > 0 else { return nil }
    let problem = known.report != nil ? "the report is out of date" : "there is no report"
    return "\(problem); to write it, run: heatsweep report \(directory.shellWord)"
  }

  /// Adds its fields to those of the status.
  package func encode(to encoder: any Encoder) throws {
    try status.encode(to: encoder)
    var container = encoder.container(keyedBy: CodingKeys.self)
    try container.encode(known?.conclusions ?? [], forKey: .conclusions)
    try container.encodeIfPresent(status.hasVerdict ? known?.findings.text : nil, forKey: .verdict)
    try container.encodeIfPresent(known?.report?.path, forKey: .report)
    try container.encodeIfPresent(link?.outputURL, forKey: .dashboard)
  }
}
