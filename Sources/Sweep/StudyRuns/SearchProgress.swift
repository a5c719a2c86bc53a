import Report
import Studies
import Synchronization

/// Describes the result of each trial of a search that finishes, beside the best so far.
final class SearchProgress: Sendable {
  /// The coordinator spends at most a tenth of its time on rankings, once one takes longer than `maxUnpausedTime`.
  private static let pauseFactor = 9

  private static let maxUnpausedTime = Duration.milliseconds(250)

  private let run: StudyRun
  private let records: StoredRecords
  private let searches: [Experiment]
  private let nextStart = Mutex(ContinuousClock.now)

  init(of run: StudyRun, records: StoredRecords) {
    self.run = run
    self.records = records
    searches = run.study.experiments.filter(\.isSearch)
  }

  /// Returns a phrase about a stored result; `nil` unless it is from a search, or if there is no time for it.
  func description(ofTrial number: Int) -> String? {
    let name = run.trials[number].experiment.name
    guard let experiment = searches.first(where: { $0.name == name }), nextStart.withLock({ $0 <= .now }),
      let all = try? records.current(), all.indices.contains(number)
    else { return nil }
    let start = ContinuousClock.now
    let text = run.study.leaderboard(of: all, in: experiment).progressText(after: all[number])
    let time = ContinuousClock.now - start
    if time > Self.maxUnpausedTime { nextStart.withLock { $0 = .now + time * Self.pauseFactor } }
    return text
  }
}
